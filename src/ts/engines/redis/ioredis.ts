/** Clients of ioredis and of iovalkey, its twin: `Redis` (Sentinel, too) and `Cluster`. */

import type { EngineServer } from '../engine-store.js';
import {
  CHANGES,
  listenBy,
  nextEvent,
  serverName,
  toArguments,
  type ChangeSubscription,
  type Argument,
  type Emitter,
  type RedisLink,
  type RedisMaster,
  type ChangeListener,
} from './redis-link.js';

/** What is used of a client, of one server or of a cluster. */
export interface IoredisClient extends Emitter {
  readonly isCluster?: boolean;
  readonly status: string;
  readonly options: {
    readonly host?: string;
    readonly port?: number;
    readonly path?: string;
    readonly enableAutoPipelining?: boolean;
    readonly enableOfflineQueue?: boolean;
  };
  on(event: string, listener: (...values: unknown[]) => void): unknown;
  connect(): Promise<unknown>;
  callBuffer(...args: readonly Argument[]): Promise<unknown>;
  call(...args: readonly Argument[]): Promise<unknown>;
  sendCommand(command: unknown): unknown;
  subscribe(channel: string): Promise<unknown>;
  duplicate(options: object): IoredisClient;
  nodes?(role: 'master' | 'slave'): readonly IoredisClient[];
  disconnect(): void;
}

/** Returns the link of a client. */
export function ioredisLink(client: IoredisClient): RedisLink {
  // Without a listener for errors each is printed.
  client.on('error', () => undefined);
  const nodes = (role: 'master' | 'slave'): readonly IoredisClient[] =>
    client.isCluster === true ? client.nodes!(role) : role === 'master' ? [client] : [];
  const isCluster = client.isCluster === true;
  const endOfAttempt = nextEvent(client, isCluster ? ['ready'] : ['ready', 'close', 'end']);
  return {
    canListen: true,
    isCluster,
    open: async () => {
      // With any other status it connects by itself, or was told not to.
      if (client.status === 'wait' || client.status === 'end') {
        await client.connect().catch(rethrow);
      }
      // Until a cluster is ready, its nodes are the addresses it was given, and no masters.
      const mustWait = isCluster
        ? client.status !== 'ready'
        : client.options.enableOfflineQueue === false && client.status.startsWith('connect');
      if (mustWait) {
        await endOfAttempt();
      }
    },
    send: (_, args) => send(client, args),
    masters: () => Promise.resolve(nodes('master').map(masterOf)),
    servers: () =>
      [...nodes('master'), ...nodes('slave')].map((node) => ({
        id: serverName(node.options),
        state: STATES[node.status] ?? 'suspect',
      })),
  };
}

/** What a status says; others are on the way. */
const STATES: Readonly<Record<string, EngineServer['state']>> = {
  ready: 'up',
  wait: 'down',
  end: 'down',
};

function masterOf(client: IoredisClient): RedisMaster {
  return {
    id: serverName(client.options),
    send: (args) => send(client, args),
    listen: (prefix, onChange, end) => listen(client, prefix, onChange, end),
  };
}

function send(client: IoredisClient, [name, ...args]: readonly Argument[]): Promise<unknown> {
  // With `enableAutoPipelining`, `callBuffer` loses the name of the command, and the pipelines of a
  // cluster mistake the slots of scripts and of keys in bytes. So it is not shown that option.
  const sender =
    client.options.enableAutoPipelining === true
      ? { options: {}, sendCommand: (command: unknown) => client.sendCommand(command) }
      : client;
  // iovalkey finds the key of a command, and so its master, only by the name in lower case.
  const words = toArguments([(name as string).toLowerCase(), ...args]);
  return client.callBuffer.apply(sender, words).catch(rethrow);
}

/**
 * Throws an error of the library without the command that it holds: its arguments may be values or
 * a password, which would be printed with the error.
 */
function rethrow(error: unknown): never {
  if (Object(error) !== error || !('command' in (error as object))) {
    throw error;
  }
  const { name, message, stack } = error as Error;
  throw Object.assign(new Error(message), { name, stack });
}

function listen(
  client: IoredisClient,
  ...how: [prefix: string, onChange: ChangeListener, end: () => void]
): Promise<ChangeSubscription> {
  const make: Parameters<typeof listenBy>[0] = (onLost) => {
    const subscription = client.duplicate({
      protocol: 2,
      replyMapping: 'legacy',
      lazyConnect: true,
      enableAutoPipelining: false,
      retryStrategy: null,
      sentinelRetryStrategy: null,
      autoResubscribe: false,
      autoResendUnfulfilledCommands: false,
    });
    subscription.on('error', () => undefined);
    subscription.on('end', onLost);
    return {
      connect: () => subscription.connect(),
      call: (args) => subscription.call(...args),
      subscribe: (onMessage) => {
        subscription.on('messageBuffer', (_, message) => {
          onMessage(message);
        });
        return subscription.subscribe(CHANGES);
      },
      close: () => {
        subscription.disconnect();
      },
    };
  };
  return listenBy(make, ...how).catch(rethrow);
}
