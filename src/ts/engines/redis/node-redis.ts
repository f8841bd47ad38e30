/** Clients of node-redis: `createClient`, `createCluster`, `createSentinel`. */

import type { EngineServer } from '../engine-store.js';
import {
  bufferClass,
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

/** What all kinds of clients have. */
interface Connectable extends Emitter {
  readonly isOpen: boolean;
  /** Missing in the clusters of node-redis 5. */
  readonly isReady?: boolean;
  connect(): Promise<unknown>;
}

/** What is used of a client of one server. */
export interface NodeRedisClient extends Connectable {
  readonly options?: {
    readonly socket?: { host?: string; port?: number; path?: string };
    readonly disableOfflineQueue?: boolean;
  };
  sendCommand(args: readonly Argument[], options?: object): Promise<unknown>;
  duplicate(options: object): NodeRedisClient;
  subscribe(channel: string, listener: (message: unknown) => void, raw: true): Promise<unknown>;
  destroy(): void;
}

interface ClusterNode {
  readonly address: string;
  readonly client?: NodeRedisClient;
}

/** What is used of a client of a cluster. */
export interface NodeRedisCluster extends Connectable {
  readonly masters: readonly ClusterNode[];
  readonly replicas: readonly ClusterNode[];
  nodeClient(node: ClusterNode): NodeRedisClient | Promise<NodeRedisClient>;
  sendCommand(
    key: Argument,
    isReadonly: boolean,
    args: readonly Argument[],
    options: object,
  ): Promise<unknown>;
}

/** What is used of a client that Sentinel leads to the master. */
export interface NodeRedisSentinel extends Connectable {
  sendCommand(isReadonly: boolean, args: readonly Argument[], options: object): Promise<unknown>;
}

/** Returns the link of a client of one server. */
export function clientLink(client: NodeRedisClient): RedisLink {
  ignoreErrors(client);
  const master = masterOf(serverName(client.options?.socket), client);
  const endOfAttempt = nextEvent(client, ['ready', 'error', 'end']);
  return {
    canListen: true,
    open: () =>
      client.isOpen && client.isReady === false && client.options?.disableOfflineQueue === true
        ? endOfAttempt()
        : openOnce(client),
    send: (_, args, signal) => client.sendCommand(toArguments(args), sending(signal)),
    masters: () => Promise.resolve([master]),
    servers: () => [{ id: master.id, state: stateOf(client) }],
  };
}

/** Returns the link of a client of a cluster. */
export function clusterLink(cluster: NodeRedisCluster): RedisLink {
  ignoreErrors(cluster);
  return {
    canListen: true,
    isCluster: true,
    open: async () => {
      // Somebody else is connecting it. Not all versions have an event for the end of that.
      while (cluster.isOpen && !(cluster.isReady ?? cluster.masters.length > 0)) {
        await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      }
      await openOnce(cluster);
    },
    send: (key, args, signal) =>
      cluster.sendCommand(toArguments([key])[0]!, false, toArguments(args), sending(signal)),
    masters: () =>
      Promise.all(
        cluster.masters.map(async (node) => masterOf(node.address, await cluster.nodeClient(node))),
      ),
    servers: () =>
      cluster.isOpen
        ? [...cluster.masters, ...cluster.replicas].map(({ address, client }) => ({
            id: address,
            state: client === undefined ? 'suspect' : stateOf(client),
          }))
        : [],
  };
}

/** Returns the link of a client that Sentinel leads; its connections cannot be made twice. */
export function sentinelLink(sentinel: NodeRedisSentinel): RedisLink {
  ignoreErrors(sentinel);
  const send = (args: readonly Argument[], signal?: AbortSignal): Promise<unknown> =>
    sentinel.sendCommand(false, toArguments(args), sending(signal));
  return {
    canListen: false,
    open: () => openOnce(sentinel),
    send: (_, args, signal) => send(args, signal),
    masters: () => Promise.resolve([{ id: 'master', send }]),
    servers: () => [{ id: 'master', state: stateOf(sentinel) }],
  };
}

/** A client without a listener for its errors ends the process with the first. */
function ignoreErrors(client: Emitter): void {
  client.on('error', () => undefined);
}

async function openOnce(client: Connectable): Promise<void> {
  if (!client.isOpen) {
    await client.connect();
  }
}

/** How often a cluster that is connecting is looked at. */
const POLL_MS = 10;

/** Bulk strings come as bytes; what is not sent yet when the signal aborts is not sent. */
function sending(signal?: AbortSignal): object {
  const typeMapping = { [BULK]: bufferClass() };
  return signal === undefined ? { typeMapping } : { typeMapping, abortSignal: signal };
}

/** The type of bulk strings: `$`. */
const BULK = 36;

function stateOf(client: Connectable): EngineServer['state'] {
  return client.isReady === true ? 'up' : client.isOpen ? 'suspect' : 'down';
}

function masterOf(id: string, client: NodeRedisClient): RedisMaster {
  return {
    id,
    send: (args) => client.sendCommand(toArguments(args), sending()),
    listen: (prefix, onChange, end) => listen(client, prefix, onChange, end),
  };
}

function listen(
  client: NodeRedisClient,
  ...how: [prefix: string, onChange: ChangeListener, end: () => void]
): Promise<ChangeSubscription> {
  const make: Parameters<typeof listenBy>[0] = (onLost) => {
    const subscription = client.duplicate({
      RESP: 2,
      // What wants RESP3.
      clientSideCache: undefined,
      emitInvalidate: false,
      maintNotifications: 'disabled',
      socket: { ...client.options?.socket, reconnectStrategy: false },
    });
    subscription.on('error', onLost);
    subscription.on('end', onLost);
    return {
      connect: () => subscription.connect(),
      call: (args) => subscription.sendCommand(args),
      subscribe: (onMessage) => subscription.subscribe(CHANGES, onMessage, true),
      close: () => {
        if (subscription.isOpen) {
          subscription.destroy();
        }
      },
    };
  };
  return listenBy(make, ...how);
}
