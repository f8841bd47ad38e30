/** Clients of node-redis: `createClient`, `createCluster`, `createSentinel`. */

import { buffers } from '../../../base/platform.js';
import { onAbort, pause } from '../../../base/waiting.js';
import { realPause } from '../../links/real-timers.js';
import type { NodeHealth } from '../../links/types.js';
import type { Argument } from '../resp.js';
import { slotOf } from './keys.js';
import { adopt, destroy, type Lifecycle } from './lifecycle.js';
import {
  CHANGES,
  countConnections,
  follow,
  nextEvent,
  serverName,
  textOf,
  toArguments,
  type Emitter,
  type OwnConnection,
  type RedisLink,
  type RedisMaster,
  type WaitLimit,
} from './link.js';
import { revivalOf, type Revival } from './revival.js';
import { SENTINEL_PROBE_MS } from './silence.js';

/** The members that all kinds of clients have. */
interface Connectable extends Emitter {
  readonly isOpen: boolean;
  /** Missing in the clusters of node-redis 5. */
  readonly isReady?: boolean;
  connect(): Promise<unknown>;
  destroy(): unknown;
}

/** The used part of a client for a single server. */
export interface NodeRedisClient extends Connectable {
  readonly options?: {
    readonly socket?: { host?: string; port?: number; path?: string };
    readonly disableOfflineQueue?: boolean;
    readonly disableClientInfo?: boolean;
  };
  sendCommand(args: readonly Argument[], options?: object): Promise<unknown>;
  /** Undocumented, from 5.11 on; the documented interface does not tell whether bytes arrive. */
  _getQueue?(): { readonly decoder?: { write: (chunk: unknown) => void } } | undefined;
  withCommandOptions?(options: object): NodeRedisClient;
  duplicate(options: object): NodeRedisClient;
  subscribe(channel: string, listener: (message: unknown) => void, raw: true): Promise<unknown>;
}

interface ClusterNode {
  readonly address: string;
  readonly client?: NodeRedisClient;
}

/** The used part of a cluster client. */
export interface NodeRedisCluster extends Connectable {
  readonly masters: readonly ClusterNode[];
  readonly replicas: readonly ClusterNode[];
  readonly slots: readonly ({ readonly master: ClusterNode } | undefined)[];
  /** Undocumented; the documented interface cannot read the slots again. */
  readonly _slots?: { rediscover?(from: NodeRedisClient): Promise<unknown> };
  nodeClient(node: ClusterNode): NodeRedisClient | Promise<NodeRedisClient>;
  sendCommand(
    key: Argument,
    isReadonly: boolean,
    args: readonly Argument[],
    options: object,
  ): Promise<unknown>;
}

/** The used part of a client that finds the master through Sentinel. */
export interface NodeRedisSentinel extends Connectable {
  sendCommand(isReadonly: boolean, args: readonly Argument[], options: object): Promise<unknown>;
  duplicate(options: object): NodeRedisSentinel;
  /** Undocumented; the documented interface does not give the client of the master. */
  _execute?(isReadonly: boolean, use: (client: NodeRedisClient) => void): Promise<unknown>;
}

/** Returns the link of a client of one server. */
export function clientLink(client: NodeRedisClient): RedisLink {
  ignoreErrors(client);
  const lifecycle = adopt(client);
  follow(client, 'end', () => {
    if (!client.isOpen) {
      lifecycle.markClosed();
    }
  });
  const revival = revivalOfServer(client, lifecycle, () => lifecycle.connect(client));
  const master = masterOf(serverName(client.options?.socket), client, lifecycle, revival);
  const endOfAttempt = nextEvent(client, ['ready', 'error', 'end']);
  // The library merges a command's options into these, which is faster without new properties.
  const sender = client.withCommandOptions?.(commandOptions()) ?? client;
  return {
    canListen: true,
    skipsGreeting: client.options?.disableClientInfo === true,
    open: (limit) =>
      client.isOpen && client.isReady === false && client.options?.disableOfflineQueue === true
        ? endOfAttempt()
        : revival.open(limit),
    revive: (limit) => revival.revive(limit),
    closedError: () => lifecycle.closedError(),
    connections: countConnections(client),
    send: (_, args, signal) => sender.sendCommand(...commandOf(client, args, signal)),
    masters: () => Promise.resolve([master]),
    servers: () => [{ id: master.id, state: stateOf(client) }],
  };
}

/** Returns the link of a client of a cluster. */
export function clusterLink(cluster: NodeRedisCluster): RedisLink {
  ignoreErrors(cluster);
  const lifecycle = adopt(cluster);
  return {
    canListen: true,
    isCluster: true,
    open: async () => {
      // Polls while other code connects the cluster, since not all versions emit an event.
      while (cluster.isOpen && !(cluster.isReady ?? cluster.masters.length > 0)) {
        await pause(POLL_MS);
      }
      const closed = lifecycle.closedError();
      if (closed !== undefined) {
        throw closed;
      }
      // It needs no probe: while a cluster connects, the application's commands fail immediately.
      if (!cluster.isOpen) {
        await lifecycle.connect(cluster);
      }
    },
    revive: (limit, key) => reviveMasters(cluster, lifecycle, limit, key),
    closedError: () => lifecycle.closedError(),
    send: (key, args, signal) =>
      cluster.sendCommand(toArguments([key])[0]!, false, ...commandOf(cluster, args, signal)),
    masters: () =>
      Promise.all(
        cluster.masters.map(async (node) => {
          const client = await cluster.nodeClient(node);
          const readSlots = () => void cluster._slots?.rediscover?.(client).catch(() => undefined);
          const revival = revivalOfServer(client, lifecycle);
          return { ...masterOf(node.address, client, lifecycle, revival), readSlots };
        }),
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

/**
 * A cluster stays open when the client of one of its servers gives up. Each has its own probe, so
 * that a dead master does not hold up the commands for the others. Returns the probe for `key`.
 */
function reviveMasters(
  cluster: NodeRedisCluster,
  lifecycle: Lifecycle,
  limit: WaitLimit | undefined,
  key: Argument | undefined,
): Promise<unknown> | undefined {
  let probing: Promise<unknown> | undefined;
  for (const { client } of cluster.masters) {
    if (client?.isOpen === false && cluster.isOpen) {
      const probe = revivalOfServer(client, lifecycle).revive(limit);
      if (key !== undefined && cluster.slots[slotOf(textOf(key))]?.master.client === client) {
        probing = probe;
      }
    }
  }
  return probing;
}

function revivalOfServer(
  client: NodeRedisClient,
  lifecycle: Lifecycle,
  connect = () => client.connect(),
): Revival {
  return revivalOf(client, lifecycle, {
    isStopped: () => !client.isOpen,
    connect,
    duplicate: () => duplicate(client),
  });
}

/** Returns the link of a client of Sentinel, which has no connection that reports changes. */
export function sentinelLink(sentinel: NodeRedisSentinel): RedisLink {
  ignoreErrors(sentinel);
  const lifecycle = adopt(sentinel);
  const send = (args: readonly Argument[], signal?: AbortSignal): Promise<unknown> =>
    sentinel.sendCommand(false, ...commandOf(sentinel, args, signal));
  // How many calls of `withMaster` wait, as they do while the client asks the sentinels.
  let waiting = 0;
  const withMaster = async (use: (client: NodeRedisClient) => void): Promise<void> => {
    waiting++;
    await sentinel._execute?.(false, use).catch(() => undefined);
    waiting--;
  };
  const master: RedisMaster = {
    id: 'master',
    send,
    duplicate: () => duplicateSentinel(sentinel),
    onData: (listener) =>
      void withMaster((client) => {
        onData(client, listener);
      }),
    // Only this connection: `destroy` of the whole client would end the program's subscriptions.
    reconnect: async () => {
      // A client that is still looking for the master would lose the connection that it finds.
      if (waiting === 0) {
        void withMaster((client) => {
          client.destroy();
          client.connect().catch(() => undefined);
        });
      }
    },
  };
  const revival = revivalOf(sentinel, lifecycle, {
    isStopped: () => !sentinel.isOpen,
    connect: () => lifecycle.connect(sentinel),
    duplicate: () => duplicateSentinel(sentinel),
  });
  return {
    canListen: false,
    open: (limit) => revival.open(limit),
    revive: (limit) => revival.revive(limit),
    closedError: () => lifecycle.closedError(),
    send: (_, args, signal) => send(args, signal),
    masters: () => Promise.resolve([master]),
    servers: () => [{ id: 'master', state: stateOf(sentinel) }],
  };
}

/** Without an error listener, the client's first error would end the process. */
function ignoreErrors(client: Emitter): void {
  follow(client, 'error', () => undefined);
}

/** The polling interval while a cluster is connecting. */
const POLL_MS = 10;

/**
 * Returns the words and options of a command that is not sent once `signal` has aborted.
 *
 * Before 6.2, which added `sUnionCard`, the library damages its queue when it removes commands, and
 * loses those of the program. There an aborted command stays in the queue and becomes a `PING`.
 */
function commandOf(
  client: object,
  args: readonly Argument[],
  signal?: AbortSignal,
): [words: Argument[], options: object] {
  const words = toArguments(args);
  const cancel = 'sUnionCard' in client ? undefined : () => void words.splice(0, Infinity, 'PING');
  return [words, commandOptions(signal && new CommandSignal(signal, cancel))];
}

let typeMapping: object | undefined;

/**
 * Returns options that deliver bulk strings as bytes, and drop an unsent command when the signal
 * aborts. This replaces the library's timeout, which creates a signal for each command.
 */
function commandOptions(abortSignal?: CommandSignal): object {
  typeMapping ??= { [BULK]: buffers() };
  return { typeMapping, timeout: undefined, abortSignal };
}

/** One command's view of a shared signal. Adding a listener to a real one takes linear time. */
class CommandSignal {
  readonly #signal: AbortSignal;
  /** Called in place of the library's listener. */
  readonly #cancel: (() => void) | undefined;
  #stop: (() => void) | undefined;

  constructor(signal: AbortSignal, cancel?: () => void) {
    this.#signal = signal;
    this.#cancel = cancel;
  }

  get aborted(): boolean {
    return this.#signal.aborted;
  }

  addEventListener(_: string, listener: () => void): void {
    this.#stop = onAbort(this.#signal, this.#cancel ?? listener);
  }

  removeEventListener(): void {
    this.#stop?.();
  }
}

/** The type of bulk strings: `$`. */
const BULK = 36;

function stateOf(client: Connectable): NodeHealth['state'] {
  return client.isReady === true ? 'up' : client.isOpen ? 'suspect' : 'down';
}

/** Whether the last attempt of a client to connect has failed, so that it will make another. */
const retries = new WeakMap<Connectable, boolean>();

function masterOf(
  id: string,
  client: NodeRedisClient,
  lifecycle: Lifecycle,
  revival: Revival,
): RedisMaster {
  if (!retries.has(client)) {
    retries.set(client, false);
    follow(client, 'error', () => retries.set(client, !client.isReady));
    follow(client, 'connect', () => retries.set(client, false));
  }
  return {
    id,
    send: (args) => client.sendCommand(...commandOf(client, args)),
    duplicate: (onLost) => duplicate(client, onLost),
    onData: (listener) => {
      onData(client, listener);
    },
    reconnect: () => reconnect(client, lifecycle, revival),
  };
}

function onData(client: NodeRedisClient, listener: () => void): void {
  const decoder = client._getQueue?.()?.decoder;
  if (typeof decoder?.write !== 'function') {
    listener();
    return;
  }
  const { write } = decoder;
  decoder.write = (...chunk) => {
    decoder.write = write;
    listener();
    decoder.write(...chunk);
  };
}

function duplicate(client: NodeRedisClient, onLost?: () => void): OwnConnection {
  // `destroy` leaves a socket that is still connecting, which node-redis 5 then keeps open.
  const probing = onLost ? undefined : new AbortController();
  const signal = probing && { signal: probing.signal };
  const own = client.duplicate({
    // With this option node-redis 5 sends `HELLO`, which a proxy may not know.
    ...(onLost && { RESP: 2 }),
    // These features need RESP3.
    clientSideCache: undefined,
    emitInvalidate: false,
    maintNotifications: 'disabled',
    socket: { ...client.options?.socket, ...signal, reconnectStrategy: false },
  });
  own.on('error', () => onLost?.());
  own.on('end', () => onLost?.());
  const connection = ownConnection(own, (args) => own.sendCommand(args));
  return {
    ...connection,
    close: () => {
      connection.close();
      probing?.abort();
    },
    subscribe: (onMessage) => own.subscribe(CHANGES, onMessage, true),
  };
}

function duplicateSentinel(sentinel: NodeRedisSentinel): OwnConnection {
  const own = sentinel.duplicate({ maxCommandRediscovers: 0, clientSideCache: undefined });
  ignoreErrors(own);
  const connection = ownConnection(own, (args) => own.sendCommand(false, args, {}));
  return { ...connection, connectMs: SENTINEL_PROBE_MS };
}

function ownConnection(own: Connectable, call: OwnConnection['call']): OwnConnection {
  return {
    events: own,
    connect: () => own.connect(),
    call,
    subscribe: () => Promise.reject(new Error('a Sentinel client cannot subscribe to changes')),
    close: () => {
      destroy(own);
    },
  };
}

/** Closes the connection and reconnects. This also rejects the program's pending commands. */
async function reconnect(
  client: Connectable,
  lifecycle: Lifecycle,
  revival: Revival,
): Promise<void> {
  if (client.isOpen && retries.get(client) !== true) {
    lifecycle.asCache(() => client.destroy());
    // Lets a running attempt to connect notice that the client was destroyed.
    await realPause(0);
    revival.restore();
  }
}
