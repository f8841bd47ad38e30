/** `natsEngine`: an engine over a key-value bucket of NATS JetStream, for servers and browsers. */

import { wsconnect } from '@nats-io/nats-core';

import { describe, kindOf, outOfRange, wrongType } from '../../../base/errors.js';
import { findWebSocket, type WebSocketConstructor } from '../../../base/platform.js';
import type { Engine } from '../../client/backend.js';
import { connectionError } from '../../links/errors.js';
import { makeEngine } from '../backend.js';
import type { EngineCapabilities } from '../store.js';
import type { BucketOptions } from './bucket.js';
import type { NatsConnection } from './client.js';
import { MIN_TTL_MS, NatsSubjects } from './format.js';
import { NatsSession, NatsStore, type SessionSource } from './store.js';

/** Options of the bucket, also for creating it if it does not exist. */
export interface NatsBucketOptions extends BucketOptions {
  /** Name of the bucket: letters, digits, `-` and `_`. Each cache needs a bucket of its own. */
  readonly bucket: string;
}

/** Options of an engine that opens its own WebSocket to the servers. */
export interface NatsServerOptions extends NatsBucketOptions {
  /** WebSocket addresses of the servers: `wss://…` or `ws://…`. */
  readonly servers: string | readonly string[];
  /**
   * Constructor for connections.
   * @defaultValue the platform's own, else that of the package `ws` if it is installed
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

/** Options of an engine that uses the program's connection and never closes it. */
export interface NatsConnectionOptions extends NatsBucketOptions {
  /** The result of `wsconnect`, or of `connect` of `@nats-io/transport-node`. */
  readonly connection: NatsConnection;
}

/** Options of `natsEngine`. */
export type NatsOptions = NatsServerOptions | NatsConnectionOptions;

/** Bytes of a message that are reserved for headers. */
const HEADERS_BYTES = 1024;
/** The servers' default for the size of a message (`max_payload`). */
const PAYLOAD_BYTES = 1024 * 1024;

const CAPABILITIES: EngineCapabilities = {
  compareAndSet: true,
  touch: true,
  watch: true,
  minTtlMs: MIN_TTL_MS,
  maxTtlMs: Infinity,
  maxValueBytes: PAYLOAD_BYTES - HEADERS_BYTES,
};

/**
 * Returns an engine over a key-value bucket of NATS JetStream, which is created if it does not
 * exist. It connects later: `connect()` rejects if the server is older than 2.12.3 or the bucket
 * has unsuitable settings.
 *
 * ```ts
 * const engine = natsEngine({ servers: 'wss://nats.example.com', bucket: 'pages', replicas: 3 });
 * const cache = new DistributedCache({ engine });
 * ```
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: an option is invalid.
 */
export function natsEngine(options: NatsOptions): Engine {
  const subjects = checkedSubjects(options);
  const source =
    'connection' in options ? sourceOf(options, subjects) : sourceAt(options, subjects);
  return makeEngine('nats', CAPABILITIES, new NatsStore(source));
}

function checkedSubjects({ bucket, replicas, storage, maxBytes }: NatsOptions): NatsSubjects {
  if (typeof bucket !== 'string' || !/^[-\w]+$/.test(bucket)) {
    throw wrongType(`bucket is ${describe(bucket)}; it is a name of letters, digits, - and _`);
  }
  if (replicas !== undefined && ![1, 3, 5].includes(replicas)) {
    throw outOfRange(`replicas is ${describe(replicas)}; NATS keeps 1, 3 or 5`);
  }
  if (storage !== undefined && storage !== 'file' && storage !== 'memory') {
    throw wrongType(`storage is ${describe(storage)}; it is 'file' or 'memory'`);
  }
  if (maxBytes !== undefined && !(Number.isInteger(maxBytes) && maxBytes > 0)) {
    throw outOfRange(`maxBytes is ${describe(maxBytes)}; give a whole number above 0`);
  }
  return new NatsSubjects(bucket);
}

/** Returns the source for the program's own connection. */
function sourceOf(options: NatsConnectionOptions, subjects: NatsSubjects): SessionSource {
  const { connection } = options;
  if (typeof (connection as Partial<NatsConnection> | undefined)?.request !== 'function') {
    throw wrongType(
      `connection is ${kindOf(connection)}; give what wsconnect of @nats-io/nats-core, or ` +
        'connect of @nats-io/transport-node, resolves with',
    );
  }
  return {
    names: ['nats'],
    open: () => openChecked(connection, subjects, options),
    reconnect: (isOpen) => {
      // A connection that must not reconnect would end for good.
      const { options: own } = connection as { options?: { reconnect?: boolean } };
      if (isOpen && own?.reconnect !== false) {
        connection.reconnect?.().catch(() => undefined);
      }
    },
    close: () => Promise.resolve(),
  };
}

/** Returns the source for a connection that is opened when it is needed. */
function sourceAt(options: NatsServerOptions, subjects: NatsSubjects): SessionSource {
  const { servers, WebSocket: given, client, token, user, pass, authenticator } = options;
  const credentials = Object.entries({
    token: withoutEnd(token),
    user: withoutEnd(user),
    pass: withoutEnd(pass),
    authenticator,
  });
  const addresses = typeof servers === 'string' ? [servers] : [...servers];
  const names = addresses.map(nameOf);
  if (names.length === 0) {
    throw wrongType('servers is empty; give one address at least');
  }
  const sockets = new NatsSockets(findWebSocket(given));
  let opened: NatsConnection | undefined;
  return {
    names,
    open: async () => {
      const known = Object.fromEntries(credentials.filter(([, value]) => value !== undefined));
      const asked = { ...client, ...known, servers: addresses };
      const connection = await sockets.connect(asked, names);
      opened = connection;
      try {
        return await openChecked(connection, subjects, options);
      } catch (error) {
        await connection.close();
        throw error;
      }
    },
    reconnect: (isOpen) => {
      sockets.drop(isOpen);
    },
    close: async () => {
      await opened?.close();
    },
  };
}

/** Returns a credential without the line end that it has if it was read from a file. */
function withoutEnd(word: string | undefined): string | undefined {
  return typeof word === 'string' ? word.replace(/[\r\n]+$/, '') : word;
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
      'an address of servers is no WebSocket address, such as wss://host; for the protocol of ' +
        'NATS itself give the connection that @nats-io/transport-node makes',
    );
  }
  return address.replace(/\/\/[^]*@/, '//').replace(/[?#][^]*/, '');
}

/** What is used of a WebSocket; `terminate` is that of `ws`. */
interface Socket {
  readonly readyState: number;
  onerror: ((event: { readonly message?: string }) => void) | null;
  close: () => void;
  terminate?: () => void;
}

/** How long a socket may take to open while calls time out; twice that until it is connected. */
const DIAL_MS = 2500;

/** Opens the engine's own connection, and knows its socket. */
class NatsSockets {
  readonly #Socket: WebSocketConstructor | undefined;
  #socket: Socket | undefined;
  #dialledAt = 0;

  constructor(Socket: WebSocketConstructor | undefined) {
    this.#Socket = Socket;
  }

  async connect(options: object, names: readonly string[]): Promise<NatsConnection> {
    const Socket = this.#Socket;
    if (Socket === undefined) {
      throw wrongType(
        "there is no WebSocket here; give the option WebSocket, such as that of 'ws'",
      );
    }
    const wsFactory = (url: string): Promise<{ socket: unknown; encrypted: boolean }> => {
      [this.#socket, this.#dialledAt] = [new Socket(url) as Socket, performance.now()];
      return Promise.resolve({ socket: this.#socket, encrypted: url.startsWith('wss:') });
    };
    // It reconnects without a limit, because the servers may return at any time.
    try {
      return await wsconnect({ maxReconnectAttempts: -1, ...options, wsFactory });
    } catch (error) {
      throw connectionError(`no connection to NATS at ${names.join(', ')}`, error);
    }
  }

  /**
   * Gives the socket up if it `isOpen`, or has taken too long to be. The client is told of an
   * error: by itself it would wait until the silent server agrees to close.
   */
  drop(isOpen: boolean): void {
    const socket = this.#socket;
    const limitMs = socket?.readyState === 0 ? DIAL_MS : 2 * DIAL_MS;
    if (socket?.onerror && (isOpen || performance.now() - this.#dialledAt > limitMs)) {
      this.#socket = undefined;
      socket.onerror({ message: 'the server does not answer' });
      // `ws` reports the end of a socket that is not open yet as an error.
      socket.onerror = () => undefined;
      (socket.terminate ?? socket.close).call(socket);
    }
  }
}

/**
 * Opens the bucket; rejects if the server refuses messages as large as the capabilities promise.
 */
function openChecked(
  connection: NatsConnection,
  subjects: NatsSubjects,
  options: BucketOptions,
): Promise<NatsSession> {
  const taken = connection.info?.max_payload ?? 0;
  return taken < PAYLOAD_BYTES
    ? Promise.reject(
        connectionError(`the server takes messages of ${taken} bytes; raise max_payload to 1MB`),
      )
    : NatsSession.open(connection, subjects, options);
}
