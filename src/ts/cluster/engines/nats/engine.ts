/**
 * `natsEngine`: an engine over a key-value bucket of NATS JetStream, for servers and browsers.
 *
 * It uses JetStream's API directly, because `@nats-io/kv` drops the TTL at an update, and may read
 * from a replica that is behind.
 */

import { wsconnect } from '@nats-io/nats-core';

import { describe, kindOf, outOfRange, wrongType } from '../../../base/errors.js';
import { checkIsObject, checkNames } from '../../../base/options.js';
import { findWebSocket, type WebSocketConstructor } from '../../../base/platform.js';
import { MIN_TTL_MS } from '../../../wasm/numbers/nats.js';
import type { Engine } from '../../client/backend.js';
import { hasMethods } from '../../links/addresses.js';
import { connectionError } from '../../links/errors.js';
import type { ClientSocket } from '../../links/wire.js';
import { makeEngine, type EngineLimits } from '../backend.js';
import type { BucketOptions } from './bucket.js';
import type { NatsConnection } from './client.js';
import { NatsSubjects } from './format.js';
import { NatsSession, NatsStore, type SessionSource } from './store.js';

/** Options of the bucket, also for creating it if it does not exist. */
export interface NatsBucketOptions extends BucketOptions {
  /** Name of the bucket: letters, digits, `-` and `_`. Each cache needs its own bucket. */
  readonly bucket: string;
}

/** Options of an engine that opens its own WebSocket to the servers. */
export interface NatsServerOptions extends NatsBucketOptions {
  /** WebSocket addresses of the servers: `wss://…` or `ws://…`. */
  readonly servers: string | readonly string[];
  /**
   * Constructor for connections.
   * @defaultValue the platform's own
   */
  readonly WebSocket?: WebSocketConstructor;
  /** Token for the servers. */
  readonly token?: string;
  /** User name. */
  readonly user?: string;
  /** Password. */
  readonly pass?: string;
  /** Result of `credsAuthenticator` or a similar function of the NATS client. */
  readonly authenticator?: unknown;
  /** More options for `wsconnect`, such as `{ ignoreClusterUpdates: true }`. */
  readonly client?: object;
}

/**
 * Options of an engine that uses the application's connection and never closes or reconnects it.
 */
export interface NatsConnectionOptions extends NatsBucketOptions {
  /**
   * The result of `wsconnect`, or of `connect` of `@nats-io/transport-node`.
   *
   * By default, that client needs four to six minutes to notice a dead connection. With the options
   * `pingInterval: 5000`, `maxPingOut: 2`, `timeout: 5000` and `maxReconnectAttempts: -1`, it needs
   * 10 to 15 seconds.
   */
  readonly connection: NatsConnection;
}

/** Options of `natsEngine`. */
export type NatsOptions = NatsServerOptions | NatsConnectionOptions;

const OF_BUCKETS = ['bucket', 'replicas', 'storage', 'maxBytes'];
const OF_SERVERS = ['servers', 'WebSocket', 'token', 'user', 'pass', 'authenticator', 'client'];

/** Bytes of a message that are reserved for headers. */
const HEADERS_BYTES = 1024;
/** The servers' default for the size of a message (`max_payload`). */
const PAYLOAD_BYTES = 1024 * 1024;

/** How long a socket may take to open while calls time out; twice this with the NATS login. */
const DIAL_MS = 2500;

const LIMITS: EngineLimits = {
  watch: true,
  minTtlMs: MIN_TTL_MS,
  maxValueBytes: PAYLOAD_BYTES - HEADERS_BYTES,
};

/**
 * Returns the `engine` for a `DistributedCache` on a key-value bucket of NATS JetStream. The bucket
 * is created if it does not exist. The engine connects on first use, and the cache's `connect()`
 * rejects if the server is older than 2.12.3 or the bucket has unsuitable settings.
 * @example
 * ```ts no-run needs a NATS server
 * const engine = natsEngine({ servers: 'wss://nats.example.com', bucket: 'pages', replicas: 3 });
 * const cache = new DistributedCache({ engine });
 * ```
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT` if an option is invalid.
 */
export function natsEngine(options: NatsOptions): Engine {
  checkIsObject(options, 'servers, bucket');
  checkNames(options, [...OF_BUCKETS, ...('connection' in options ? ['connection'] : OF_SERVERS)]);
  const subjects = checkedSubjects(options);
  const source =
    'connection' in options ? sourceOf(options, subjects) : sourceAt(options, subjects);
  return makeEngine('nats', LIMITS, new NatsStore(source));
}

function checkedSubjects({ bucket, replicas, storage, maxBytes }: NatsOptions): NatsSubjects {
  if (typeof bucket !== 'string' || !/^[-\w]+$/.test(bucket)) {
    throw wrongType(`bucket is ${describe(bucket)}; pass a name of letters, digits, - and _`);
  }
  if (replicas !== undefined && ![1, 3, 5].includes(replicas)) {
    throw outOfRange(`replicas is ${describe(replicas)}; pass 1, 3 or 5`);
  }
  if (storage !== undefined && storage !== 'file' && storage !== 'memory') {
    throw wrongType(`storage is ${describe(storage)}; pass 'file' or 'memory'`);
  }
  if (maxBytes !== undefined && !(Number.isInteger(maxBytes) && maxBytes > 0)) {
    throw outOfRange(`maxBytes is ${describe(maxBytes)}; pass a whole number above 0`);
  }
  return new NatsSubjects(bucket);
}

/** Returns the source for the program's own connection. */
function sourceOf(options: NatsConnectionOptions, subjects: NatsSubjects): SessionSource {
  const { connection } = options;
  if (!hasMethods(connection, 'request')) {
    throw wrongType(
      `connection is ${kindOf(connection)}; pass the awaited result of wsconnect of ` +
        '@nats-io/nats-core, or of connect of @nats-io/transport-node',
    );
  }
  return {
    names: ['nats'],
    open: () => openChecked(connection, subjects, options),
    close: () => Promise.resolve(),
  };
}

/** Returns the source for a connection that the engine opens itself. */
function sourceAt(options: NatsServerOptions, subjects: NatsSubjects): SessionSource {
  const { servers, client, token, user, pass, authenticator } = options;
  const credentials = Object.entries({ token, user, pass, authenticator })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, withoutLineEnd(value)] as const);
  const addresses = typeof servers === 'string' ? [servers] : [...servers];
  const names = addresses.map(nameOf);
  if (names.length === 0) {
    throw wrongType('servers is empty; pass at least one address');
  }
  const WebSocket = findWebSocket(options.WebSocket);
  let connection: NatsConnection | undefined;
  let socket: ClientSocket | undefined;
  let dialedAt = 0;
  const wsFactory = async (url: string): Promise<{ socket: unknown; encrypted: boolean }> => {
    socket = new WebSocket!(url) as ClientSocket;
    dialedAt = performance.now();
    return { socket, encrypted: url.startsWith('wss:') };
  };
  return {
    names,
    open: async () => {
      if (WebSocket === undefined) {
        throw wrongType(
          "this runtime has no WebSocket; pass the one of 'ws' as the option WebSocket, " +
            'or the global WebSocket on Cloudflare',
        );
      }
      const own = { ...Object.fromEntries(credentials), servers: addresses, wsFactory };
      try {
        // It reconnects without a limit, because the servers may return at any time.
        connection = await wsconnect({ maxReconnectAttempts: -1, ...client, ...own });
      } catch (error) {
        throw connectionError(`no connection to NATS at ${names.join(', ')}`, error);
      }
      try {
        return await openChecked(connection, subjects, options);
      } catch (error) {
        await connection.close();
        throw error;
      }
    },
    reconnect: (isOpen) => {
      const limitMs = socket?.readyState === 0 ? DIAL_MS : 2 * DIAL_MS;
      if (socket?.onerror && (isOpen || performance.now() - dialedAt > limitMs)) {
        const silent = socket;
        socket = undefined;
        // Without an error the client would wait for the closing handshake of the silent server.
        silent.onerror?.({ message: 'the server does not answer' });
        // `ws` reports the end of a socket that is not open yet as an error.
        silent.onerror = () => undefined;
        (silent.terminate ?? silent.close).call(silent);
      }
    },
    close: async () => connection?.close(),
  };
}

/** Returns a credential without the line end that it has if it was read from a file. */
function withoutLineEnd(credential: unknown): unknown {
  return typeof credential === 'string' ? credential.replace(/[\r\n]+$/, '') : credential;
}

/** Returns the name of a server in messages: its address without credentials and query. */
function nameOf(address: string): string {
  let protocol: string | undefined;
  try {
    ({ protocol } = new URL(address));
  } catch {
    // The original error is not used, because it shows the address.
  }
  if (!/^wss?:$/.test(protocol ?? '')) {
    throw wrongType(
      'servers must be WebSocket addresses, such as wss://host; for plain NATS pass a connection ' +
        'of @nats-io/transport-node as the option connection',
    );
  }
  return address.replace(/\/\/[^]*@/, '//').replace(/[?#][^]*/, '');
}

/** Opens the bucket; rejects if the server would refuse the largest value. */
async function openChecked(
  connection: NatsConnection,
  subjects: NatsSubjects,
  options: BucketOptions,
): Promise<NatsSession> {
  const taken = connection.info?.max_payload ?? 0;
  if (taken < PAYLOAD_BYTES) {
    throw connectionError(`the server takes messages of ${taken} bytes; raise max_payload to 1MB`);
  }
  return NatsSession.open(connection, subjects, options);
}
