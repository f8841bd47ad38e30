/** Clients of ioredis and of iovalkey, its twin: `Redis` (Sentinel, too) and `Cluster`. */

import type { EngineServer } from '../engine-store.js';
import {
  CHANGES,
  listenBy,
  serverName,
  toArguments,
  type ChangeSubscription,
  type Argument,
  type RedisLink,
  type RedisMaster,
  type ChangeListener,
} from './redis-link.js';

/** What is used of a client, of one server or of a cluster. */
export interface IoredisClient {
  readonly isCluster?: boolean;
  readonly status: string;
  readonly options: { readonly host?: string; readonly port?: number; readonly path?: string };
  on(event: string, listener: (...values: unknown[]) => void): unknown;
  once(event: string, listener: () => void): unknown;
  connect(): Promise<unknown>;
  callBuffer(...args: readonly Argument[]): Promise<unknown>;
  call(...args: readonly Argument[]): Promise<unknown>;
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
  return {
    canListen: true,
    open: async () => {
      // With any other status it connects by itself, or was told not to.
      if (client.status === 'wait' || client.status === 'end') {
        await client.connect().catch(rethrow);
      }
      if (client.isCluster === true && client.status !== 'ready') {
        // Until then its nodes are the addresses it was given, and no masters.
        await new Promise<void>((resolve) => {
          client.once('ready', resolve);
        });
      }
    },
    send: (_, args) => client.callBuffer(...toArguments(args)).catch(rethrow),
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
    send: (args) => client.callBuffer(...toArguments(args)).catch(rethrow),
    listen: (prefix, onChange, end) => listen(client, prefix, onChange, end),
  };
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
      lazyConnect: true,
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
