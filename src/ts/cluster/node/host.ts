/**
 * Hosts one node: its state in the WebAssembly module, its connections, and its HTTP requests.
 *
 * A client that does not read must not fill the node's memory. No command is answered while {@link
 * UNSENT_BYTES_MAX} are unsent; further commands are kept up to {@link INBOX_BYTES_MAX}, and the
 * socket is paused where that is possible. After {@link STUCK_MS} without progress the connection
 * is closed. The replies to an HTTP request are likewise made only as fast as they are sent.
 */

import { outsideRequest } from '../../base/platform.js';
import { initSync, NodeCore, type NodeCounters } from '../../../../target/wasm/node/node.js';
import { unref } from '../../base/clock.js';
import { CacheError } from '../../base/errors.js';
import { AUTHENTICATED, ENDED, MORE, UNSENT_BYTES_MAX } from '../../wasm/numbers/node.js';
import { STUCK_MS } from '../../wasm/numbers/timing.js';
import { wasmModule, type WasmModule } from '../../wasm/wasm-module.js';
import { closedError } from '../links/errors.js';
import { FRAME_BYTES_MAX, HANDSHAKE_MS, joinBytes, NOTHING, toHex } from '../links/wire.js';
import { nodeSource } from './node-source.js';
import type { NodeConfig } from './options.js';

const CHECK_MS = 1_000;

/** When a node of this program was last closed, by `Date.now()`. */
let endedMs = 0;

/** The module of all nodes. It is made at its first use, so that bundlers can leave it out. */
let wasm: WasmModule | undefined;

/** One node. */
export class NodeHost {
  /** The node's state in the module, once that is compiled. */
  core: NodeCore | undefined;
  readonly config: NodeConfig;
  epoch: number;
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
    this.epoch = config.settings.epoch;
    this.#nodes = config.nodes;
  }

  /** The node's id. A random one is made late: edge workers have no randomness outside requests. */
  get id(): string {
    return (this.#id ??= this.config.id ?? toHex(crypto.getRandomValues(new Uint8Array(8))));
  }

  /** Resolves with the node's part in the module, which is compiled with the first use. */
  async start(): Promise<NodeCore> {
    this.checkOpen();
    if (this.core === undefined) {
      wasm ??= Object.assign(wasmModule(initSync), { moduleSource: nodeSource });
      await wasm.compileAsync();
    }
    this.checkOpen();
    return this.core ?? this.#start();
  }

  /** Whether the node has neither been closed nor failed. */
  get isOpen(): boolean {
    return !this.#closed && !this.#hasFailed;
  }

  /** Throws if the node is closed or its module has failed. */
  checkOpen(): void {
    if (this.#closed) {
      throw closedError();
    }
    if (this.#hasFailed) {
      throw new CacheError(
        'ERR_CACHE_WASM',
        "the node's WebAssembly module has failed, probably for lack of memory; lower maxWeight",
      );
    }
  }

  /** Returns a new connection; its commands wait until the module is compiled. */
  open(socket: FrameSocket, trust: number): ClientConnection {
    const connection = new ClientConnection(this, socket);
    if (!this.isOpen) {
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

  /** Answers the body of a request, up to the first frame of replies. */
  exchange(core: NodeCore, body: Uint8Array): Exchange | undefined {
    const id = core.open(Date.now(), AUTHENTICATED);
    if (id === 0) {
      return undefined;
    }
    const exchange = new Exchange(this, id);
    this.#exchanges.add(exchange);
    this.#startTimer();
    exchange.first = exchange.answer(body) ?? NOTHING;
    return exchange;
  }

  /** Forgets a connection that has ended. */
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

  /** Sends the pushes of all connections at the end of this turn. */
  pushSoon(): void {
    if (!this.#willPush && this.core !== undefined) {
      this.#willPush = true;
      queueMicrotask(() => {
        this.#willPush = false;
        this.#push();
      });
    }
  }

  /** Changes to another epoch: the node is emptied and all connections are closed. */
  async restart(epoch: number, nodes: Uint8Array): Promise<void> {
    this.checkOpen();
    this.epoch = epoch;
    this.#nodes = nodes;
    this.#endAll(GOING_AWAY);
    this.guard((core) => {
      core.restart(Date.now(), epoch);
      core.setNodes(nodes);
    });
    // In this millisecond the node would refuse its own first writes.
    await new Promise((resolve) => setTimeout(resolve, 2));
  }

  /** Returns the module's counters. */
  stats(): NodeCounters | undefined {
    this.checkOpen();
    return this.guard((core) => core.stats());
  }

  /** Closes all connections and frees the node's memory. */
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
      epoch: this.epoch,
      random: [...crypto.getRandomValues(new Uint32Array(6))],
    };
    // A new node refuses versions that a previous node may have acknowledged: all up to its start
    // plus the maximum drift. The start is backdated by 1 ms unless a node was open then, or the
    // node would refuse its own first writes for the rest of this millisecond.
    const core = new NodeCore(settings, Math.max(Date.now() - 1, endedMs));
    this.core = core;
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
    this.#startTimer();
    connection.pump();
  }

  #push(): void {
    for (;;) {
      const id = this.guard((core) => core.nextWaiting()) ?? 0;
      if (id === 0) {
        return;
      }
      this.#connections.get(id)?.push();
    }
  }

  #drop(id: number): void {
    this.guard((core) => {
      core.close(id);
    });
    if (this.#connections.size === 0 && this.#exchanges.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
  }

  #startTimer(): void {
    if (this.#timer !== undefined) {
      return;
    }
    this.#timer = outsideRequest(() =>
      setInterval(() => {
        this.#check();
      }, CHECK_MS),
    );
    unref(this.#timer);
  }

  #check(): void {
    this.guard(() => {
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
  guard<T>(work: (core: NodeCore) => T): T | undefined {
    if (this.core === undefined || this.#hasFailed) {
      return undefined;
    }
    try {
      return work(this.core);
    } catch {
      // No input causes this: the module is out of memory, or has a defect.
      this.#hasFailed = true;
      endedMs = Date.now();
      this.#endAll(BROKEN);
      // Not freed: after a failure the module must not be called.
      this.core = undefined;
      return undefined;
    }
  }
}

/** Sends the frames of one connection. No method calls back synchronously. */
export interface FrameSocket {
  /** Whether the other end may vanish without an event. */
  readonly isRemote: boolean;
  /** Sends one frame; it may be transferred. */
  send(frame: Uint8Array): void;
  /** Returns how many bytes are still unsent; 0 if that is unknown. */
  unsent(): number;
  /** Closes it, with a close code of WebSockets. */
  close(code: number): void;
  /** Stops reading until {@link resume}. */
  pause?(): void;
  /** Reads again. */
  resume?(): void;
  /** Sends a ping. The pong handler must call {@link ClientConnection.note}. */
  ping?(): void;
}

/** How much a client may send while it does not read. */
const INBOX_BYTES_MAX = 4 << 20;
/** The memory overhead of each message, in bytes. */
const MESSAGE_BYTES = 64;
/** How often a full send buffer is polled. */
const POLL_MS = 10;
/** A connection that is silent for so long is closed, and so is a response that is not read. */
const IDLE_MS = 60_000;

/** One connection. Its commands are answered as fast as the client reads the replies. */
export class ClientConnection {
  /** Its number in the module; 0 before the module is compiled. */
  id = 0;
  readonly #host: NodeHost;
  readonly #socket: FrameSocket;
  readonly #inbox: Uint8Array[] = [];
  #inboxBytes = 0;
  #isOpen = true;
  #hasMore = false;
  #hasPushes = false;
  readonly #openedMs = performance.now();
  #receivedMs = performance.now();
  /** Set while too much is unsent. */
  #poll: ReturnType<typeof setTimeout> | undefined;
  #stuckMs = 0;
  #unsent = 0;

  constructor(host: NodeHost, socket: FrameSocket) {
    this.#host = host;
    this.#socket = socket;
  }

  /** Whether the connection has not ended. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Takes one message of the client. */
  receive(bytes: Uint8Array): void {
    if (!this.#isOpen) {
      // An edge worker can close a socket only in an event of that socket.
      this.#closeSocket(GOING_AWAY);
      return;
    }
    this.note();
    this.#inbox.push(bytes);
    this.#inboxBytes += bytes.length + MESSAGE_BYTES;
    if (bytes.length > FRAME_BYTES_MAX) {
      this.close(TOO_BIG);
    } else if (this.#inboxBytes > INBOX_BYTES_MAX) {
      this.close(POLICY);
    } else if (this.#poll === undefined) {
      this.pump();
    }
  }

  /** Notes that the client is alive. */
  note(): void {
    this.#receivedMs = performance.now();
  }

  /** Answers the commands in the inbox, as far as the client reads. */
  pump(): void {
    if (this.id !== 0) {
      this.#host.guard((core) => {
        while (this.#isOpen && this.#maySend() && this.#step(core));
      });
      this.#host.pushSoon();
    }
  }

  /** Sends the pending pushes of this connection. */
  push(): void {
    const { core } = this.#host;
    this.#hasPushes = true;
    if (core !== undefined && this.#isOpen && this.#maySend()) {
      this.#hasPushes = false;
      this.#send(core.pushes(this.id));
    }
  }

  /** Closes the connection if it is silent or not authenticated. Called every second. */
  check(): void {
    const now = performance.now();
    if (!this.#socket.isRemote || !this.#isOpen) {
      return;
    }
    const isAnonymous = this.#host.core?.isAdmitted(this.id) === false;
    if (isAnonymous && now - this.#openedMs > HANDSHAKE_MS) {
      this.close(POLICY);
    } else if (now - this.#receivedMs > IDLE_MS) {
      this.close(GOING_AWAY);
    } else if (now - this.#receivedMs > IDLE_MS / 3) {
      this.#socket.ping?.();
    }
  }

  /** Closes the connection. */
  close(code: number): void {
    if (this.#isOpen) {
      this.end();
      this.#closeSocket(code);
    }
  }

  /** To be called when the connection has ended. */
  end(): void {
    if (this.#isOpen) {
      this.#isOpen = false;
      this.#inbox.length = 0;
      clearTimeout(this.#poll);
      this.#host.forget(this);
    }
  }

  /** Answers one message, or as much of it as fits a frame; false if there is none. */
  #step(core: NodeCore): boolean {
    const message = this.#hasMore ? NOTHING : this.#inbox.shift();
    if (message === undefined) {
      return false;
    }
    if (!this.#hasMore) {
      this.#inboxBytes -= message.length + MESSAGE_BYTES;
    }
    const replies = core.receive(this.id, Date.now(), message);
    const status = core.standing(this.id);
    this.#hasMore = status === MORE;
    this.#send(replies);
    if (status === ENDED) {
      this.close(NORMAL);
    }
    return true;
  }

  #closeSocket(code: number): void {
    try {
      this.#socket.close(code);
    } catch {
      // It is closed already.
    }
  }

  #send(frame: Uint8Array): void {
    if (frame.length > 0 && this.#isOpen) {
      try {
        this.#socket.send(frame);
      } catch {
        this.close(GOING_AWAY);
      }
    }
  }

  /** Whether more may be sent; if not, that is checked again soon. */
  #maySend(): boolean {
    if (this.#poll !== undefined) {
      return false;
    }
    const unsent = this.#socket.unsent();
    if (unsent <= UNSENT_BYTES_MAX) {
      return true;
    }
    this.#stuckMs = performance.now();
    this.#unsent = unsent;
    this.#socket.pause?.();
    this.#pollLater();
    return false;
  }

  #pollLater(): void {
    this.#poll = outsideRequest(() =>
      setTimeout(() => {
        this.#pollUnsent();
      }, POLL_MS),
    );
    unref(this.#poll);
  }

  #pollUnsent(): void {
    const unsent = this.#socket.unsent();
    const now = performance.now();
    if (unsent < this.#unsent) {
      this.#stuckMs = now;
      this.#unsent = unsent;
    }
    if (now - this.#stuckMs > STUCK_MS) {
      this.close(POLICY);
    } else if (unsent > UNSENT_BYTES_MAX) {
      this.#pollLater();
    } else {
      this.#poll = undefined;
      this.note();
      this.#socket.resume?.();
      this.pump();
      if (this.#hasPushes) {
        this.push();
      }
    }
  }
}

/** Close codes: the client has quit. */
const NORMAL = 1000;
/** The node closes or changes its epoch, or the client is silent. */
export const GOING_AWAY = 1001;
/** A message is not binary. */
export const NO_BYTES = 1003;
/** The client does not read, sends too much, or did not authenticate. */
const POLICY = 1008;
/** A message is too long. */
const TOO_BIG = 1009;
/** The module has failed. */
const BROKEN = 1011;
/** There are too many connections. */
const TRY_LATER = 1013;

/** One request. Replies beyond the first frame are made when that frame has been sent. */
export class Exchange {
  readonly id: number;
  /** The replies, or the first frame of them. */
  first: Uint8Array = NOTHING;
  /** Whether there are more than the first frame. */
  hasMore = false;
  readonly #host: NodeHost;
  #takenMs = performance.now();

  constructor(host: NodeHost, id: number) {
    this.#host = host;
    this.id = id;
  }

  /** Returns the next frame of replies, `undefined` if there is none. */
  next(): Uint8Array | undefined {
    return this.hasMore ? this.answer(NOTHING) : undefined;
  }

  /** Makes no more replies. */
  end(): void {
    this.hasMore = false;
    this.#host.settle(this);
  }

  /** Ends it if the response is not read. */
  check(): void {
    if (performance.now() - this.#takenMs > IDLE_MS) {
      this.end();
    }
  }

  /** Passes bytes to the module, and returns one frame of replies. */
  answer(body: Uint8Array): Uint8Array | undefined {
    this.#takenMs = performance.now();
    this.#host.pushSoon();
    return this.#host.guard((core) => {
      const frame = core.receive(this.id, Date.now(), body);
      const status = core.standing(this.id);
      this.hasMore = status === MORE;
      if (this.hasMore) {
        return frame;
      }
      // If the body ends within a command, the last reply is an error.
      const last = status === ENDED ? NOTHING : core.finish(this.id);
      this.end();
      return last.length === 0 ? frame : joinBytes([frame, last]);
    });
  }
}
