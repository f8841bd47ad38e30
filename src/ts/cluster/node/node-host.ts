/** Hosts one node: its part in the WebAssembly module, its connections, and their timer. */

import { NodeCore, type NodeCounters } from '../../../../target/wasm/node/node.js';
import { unref } from '../../base/clock.js';
import { CacheError } from '../../base/errors.js';
import { AUTHENTICATED } from '../../wasm/numbers/node.js';
import { closedError } from '../links/cluster-errors.js';
import { nodeModule } from './node-module.js';
import { Exchange } from './node-exchange.js';
import {
  BROKEN,
  GOING_AWAY,
  ClientConnection,
  TRY_LATER,
  type FrameSocket,
  type ConnectionHost,
} from './node-connection.js';
import { randomId, randomWords, type NodeConfig } from './node-options.js';

const CHECK_MS = 1_000;

/** When a node of this program was closed last, by `Date.now()`. */
let endedMs = 0;

/** One node. */
export class NodeHost implements ConnectionHost {
  core: NodeCore | undefined;
  readonly config: NodeConfig;
  #epoch: number;
  #nodes: Uint8Array;
  #id: string | undefined;
  #closed = false;
  #hasFailed = false;
  #willPush = false;
  readonly #connections = new Map<number, ClientConnection>();
  /** Connections from before the module was compiled, and how they were authenticated. */
  readonly #early = new Map<ClientConnection, number>();
  readonly #exchanges = new Set<Exchange>();
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(config: NodeConfig) {
    this.config = config;
    this.#epoch = config.settings.epoch;
    this.#nodes = config.nodes;
  }

  /**
   * The node's id, random by default. An edge worker has no randomness before its first request.
   */
  get id(): string {
    return (this.#id ??= this.config.id ?? randomId());
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** Resolves with the node's part in the module, which is compiled with the first use. */
  async start(): Promise<NodeCore> {
    this.checkOpen();
    if (this.core === undefined) {
      await nodeModule().compileLater();
    }
    this.checkOpen();
    return this.core ?? this.#start();
  }

  /** Throws if the node is closed or its module has failed. */
  checkOpen(): void {
    if (this.#closed) {
      throw closedError();
    }
    if (this.#hasFailed) {
      throw new CacheError(
        'ERR_CACHE_WASM',
        'the WebAssembly module of this node has failed, out of memory perhaps; lower maxWeight',
      );
    }
  }

  /** Returns a new connection; its commands wait until the module is compiled. */
  open(socket: FrameSocket, trust: number): ClientConnection {
    const connection = new ClientConnection(this, socket);
    if (this.#closed || this.#hasFailed) {
      connection.close(GOING_AWAY);
    } else if (this.core === undefined) {
      this.#early.set(connection, trust);
      this.start().catch(() => {
        // The calls of `start`, `fetch` and `listen` reject with the reason.
        connection.close(BROKEN);
      });
    } else {
      this.#admit(this.core, connection, trust);
    }
    return connection;
  }

  /** Answers the body of a request, as far as one frame of replies goes. */
  exchange(core: NodeCore, body: Uint8Array): Exchange | undefined {
    const id = core.open(Date.now(), AUTHENTICATED);
    if (id === 0) {
      return undefined;
    }
    const exchange = new Exchange(this, core, id);
    this.#exchanges.add(exchange);
    this.#watch();
    exchange.begin(body);
    return exchange;
  }

  forget(connection: ClientConnection): void {
    this.#early.delete(connection);
    if (this.#connections.delete(connection.id)) {
      this.#drop(connection.id);
    }
  }

  /** Forgets a request that is answered. */
  settle(exchange: Exchange): void {
    if (this.#exchanges.delete(exchange)) {
      this.#drop(exchange.id);
    }
  }

  pushSoon(): void {
    if (!this.#willPush && this.core !== undefined) {
      this.#willPush = true;
      queueMicrotask(() => {
        this.#willPush = false;
        this.#push();
      });
    }
  }

  fail(): void {
    this.#hasFailed = true;
    endedMs = Date.now();
    this.#endAll(BROKEN);
    // Not freed: after a failure the module must not be called.
    this.core = undefined;
  }

  /** Changes to another epoch: the node is emptied and all connections are closed. */
  async restart(epoch: number, nodes: Uint8Array): Promise<void> {
    this.checkOpen();
    this.#epoch = epoch;
    this.#nodes = nodes;
    this.#endAll(GOING_AWAY);
    this.#guard((core) => {
      core.restart(Date.now(), epoch);
      core.setNodes(nodes);
    });
    // In this millisecond the node would refuse its own first writes.
    await new Promise((resolve) => setTimeout(resolve, 2));
  }

  /** Returns what the module has counted. */
  stats(): NodeCounters | undefined {
    this.checkOpen();
    return this.#guard((core) => core.stats());
  }

  /** Ends everything. */
  close(): void {
    if (!this.#closed) {
      this.#closed = true;
      this.#endAll(GOING_AWAY);
      const { core } = this;
      this.core = undefined;
      core?.free();
      endedMs = Date.now();
    }
  }

  #start(): NodeCore {
    const settings = {
      ...this.config.settings,
      id: this.id,
      epoch: this.#epoch,
      random: randomWords(6),
    };
    // A new node refuses versions that a former one may have acknowledged: all before its start,
    // and the largest drift after it. If no former node was open then, it starts a millisecond ago,
    // or it would refuse its own first writes for the rest of this millisecond.
    const core = (this.core = new NodeCore(settings, Math.max(Date.now() - 1, endedMs)));
    core.setNodes(this.#nodes);
    for (const [connection, trust] of this.#early) {
      this.#admit(core, connection, trust);
    }
    this.#early.clear();
    return core;
  }

  #admit(core: NodeCore, connection: ClientConnection, trust: number): void {
    connection.id = core.open(Date.now(), trust);
    if (connection.id === 0) {
      connection.close(TRY_LATER);
      return;
    }
    this.#connections.set(connection.id, connection);
    this.#watch();
    connection.pump();
  }

  #push(): void {
    for (;;) {
      const id = this.#guard((core) => core.nextWaiting()) ?? 0;
      if (id === 0) {
        return;
      }
      this.#connections.get(id)?.push();
    }
  }

  #drop(id: number): void {
    this.#guard((core) => {
      core.close(id);
    });
    if (this.#connections.size === 0 && this.#exchanges.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #watch(): void {
    if (this.#timer !== undefined) {
      return;
    }
    this.#timer = setInterval(() => {
      this.#check();
    }, CHECK_MS);
    unref(this.#timer);
  }

  #check(): void {
    this.#guard(() => {
      for (const connection of [...this.#connections.values()]) {
        connection.check();
      }
    });
    for (const exchange of [...this.#exchanges]) {
      exchange.check();
    }
  }

  #endAll(code: number): void {
    for (const connection of [...this.#connections.values(), ...this.#early.keys()]) {
      connection.close(code);
    }
    for (const exchange of [...this.#exchanges]) {
      exchange.end();
    }
  }

  /** Calls the module; returns `undefined` if it is not compiled, or fails. */
  #guard<T>(work: (core: NodeCore) => T): T | undefined {
    const { core } = this;
    if (core === undefined || this.#hasFailed) {
      return undefined;
    }
    try {
      return work(core);
    } catch {
      this.fail();
      return undefined;
    }
  }
}
