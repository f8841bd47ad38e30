/**
 * The coordinator of a client: the one place that calls the WebAssembly module and does what it
 * says.
 *
 * The module decides without I/O (`src/cluster`). Each event is a turn: the module is told,
 * returns all that it wants done, and only then are callbacks of the application run, which may use
 * the client again, or close it.
 *
 * A request settles once, when the module says its outcome, which it does by the request's deadline
 * whatever the connections do; or when the coordinator is closed.
 */

import { ClientCore } from '../../../../target/wasm/client/client.js';
import { unref } from '../../base/clock.js';
import { DELAY_MAX_MS } from '../../base/waiting.js';
import {
  DOWN,
  FILL,
  FRAME_DONE,
  FULL,
  PUSHED,
  RECEIVED,
  REFUSED,
  RELEASE,
  UP,
  WAKE,
} from '../../wasm/numbers/client.js';
import { rejected, type Failure } from '../links/cluster-errors.js';
import type { SessionListener, Session } from '../links/link-session.js';
import type { DistributedStats } from '../links/types.js';
import type { ClusterConfig, Membership } from './cluster-options.js';
import { encodeOptions, readTurn, type Result, type TurnOutput } from './module-messages.js';
import type { StatesListener } from './node-events.js';
import { healthOf, PendingConnects, type Health } from './node-health.js';
import { withReasons, FrameSender, NodeLink, type FrameSource } from './node-links.js';

/** What nodes take. */
const KEY_BYTES_MAX = 1024;
export const VALUE_BYTES_MAX = 2 ** 20;
/** A lease is the version that its loader draws, and the key. */
const VERSION_BYTES = 16;

/** How often full buffers are looked at: no socket says when its buffer is empty again. */
const BUFFER_CHECK_MS = 10;

const NOTHING: Uint8Array = new Uint8Array(0);

/** A request to the nodes. */
export interface NodeRequest {
  readonly kind: number;
  readonly key: Uint8Array;
  readonly timeoutMs: number;
  readonly ttlMs?: number;
  readonly value?: Uint8Array;
  readonly flags?: number;
}

/** What settles the Promise of a request. */
interface PendingRequest {
  readonly ttlMs: number | undefined;
  resolve(result: Result): void;
  reject(failure: Failure): void;
}

/** A client's module and its links; opens nothing before the first request. */
export class Coordinator implements SessionListener, FrameSource {
  readonly token: SessionListener['token'];
  links: NodeLink[];
  /** How many leases were not given back. */
  leases = 0;
  readonly #core: ClientCore;
  readonly #config: ClusterConfig<unknown>;
  readonly #events: StatesListener;
  readonly #onDrop: (key: Uint8Array) => void;
  readonly #requests = new Map<number, PendingRequest>();
  readonly #connects = new PendingConnects();
  readonly #sender = new FrameSender(this);
  #membership: Membership;
  #ids: string[];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = Infinity;
  /** Whether the timer is for requests. Only then does it keep the process alive. */
  #isTimerAwaited = false;
  /** The longest that any request may take so far, and what the nodes allow now. */
  #longestMs: number;
  #allowedMs = 0;
  #nextId = 1;
  #isStarted = false;
  #isClosed = false;

  /** `onDrop` is called with keys whose near copies are no longer valid. */
  constructor(
    config: ClusterConfig<unknown>,
    membership: Membership,
    events: StatesListener,
    onDrop: (key: Uint8Array) => void,
  ) {
    // `readMembership` has checked what the module refuses.
    this.#core = ClientCore.open(...encodeOptions(config, membership))!;
    this.#config = config;
    this.#events = events;
    this.#onDrop = onDrop;
    this.token = config.token;
    this.#membership = membership;
    this.#ids = idsOf(membership);
    this.links = this.#linksTo(membership);
    this.#longestMs = config.timeout;
    // Before, the nodes counted as down; that they are connected to is no event.
    events.reset(this.health().nodes);
  }

  /** Sends a request, unless its key or its value is too long; rejects with a {@link Failure}. */
  request(request: NodeRequest): Promise<Result> {
    const { kind, key, value = NOTHING, timeoutMs } = request;
    const keyBytes = key.length - (kind >= FILL ? VERSION_BYTES : 0);
    if (keyBytes > KEY_BYTES_MAX || value.length > VALUE_BYTES_MAX) {
      const limit = keyBytes > KEY_BYTES_MAX ? KEY_BYTES_MAX : VALUE_BYTES_MAX;
      return rejected({ kind: 'tooLarge', limit });
    }
    this.#start();
    return this.#promise((resolve, reject) => {
      this.#requests.set(this.#nextId, { resolve, reject, ttlMs: request.ttlMs });
      this.#send(request);
      this.#longestMs = Math.max(this.#longestMs, Math.min(timeoutMs, this.#allowedMs));
    });
  }

  /** Whether no call waits, and nothing is about to be sent. */
  get isIdle(): boolean {
    const calls = this.#requests.size + this.leases;
    return calls === 0 && this.#connects.isEmpty && !this.#sender.isScheduled;
  }

  /** Stops the timer until the next request. */
  rest(): void {
    this.#setTimer(Infinity);
  }

  /** Gives a lease back, without waiting for an answer; `undefined` for one that is left to end. */
  release(lease: Uint8Array | undefined): void {
    this.leases--;
    if (!this.#isClosed && lease !== undefined) {
      this.#send({ kind: RELEASE, key: lease, timeoutMs: this.#config.timeout });
    }
  }

  /**
   * Resolves when as many nodes are up as a read and a write need, and take every write; after the
   * timeout the former is enough.
   */
  connect(): Promise<void> {
    this.#start();
    return this.#promise<void>((resolve, reject) => {
      const fail = (failure: Failure): void => {
        reject(withReasons(failure, this.links, this.#ids));
      };
      this.#connects.add(resolve, fail, this.#config.timeout, () => this.#turn(WAKE));
      this.#turn(WAKE);
      this.links.forEach((link) => {
        link.dial();
      });
    });
  }

  /**
   * Changes to the nodes of a higher epoch: all links are closed, others are opened, and the
   * requests under way begin again. In the same epoch nodes may get other addresses.
   */
  reconfigure(membership: Membership): void {
    if (membership.epoch === this.#membership.epoch) {
      this.#relink(membership);
      return;
    }
    if (this.#isClosed) {
      return;
    }
    const options = encodeOptions(this.#config, membership);
    const output = this.#core.reconfigure(performance.now(), Date.now(), ...options);
    const [former, wasStarted] = [this.links, this.#isStarted];
    this.#membership = membership;
    this.#ids = idsOf(membership);
    this.links = this.#linksTo(membership);
    this.#sender.reset();
    this.#events.reset(this.health().nodes);
    this.#isStarted = false;
    former.forEach((link) => {
      link.stop();
    });
    this.#play(output);
    if (wasStarted) {
      this.#start();
    }
  }

  /** Rejects what is under way, closes the links and stops the timer, for good. */
  close(): void {
    this.#isClosed = true;
    const requests = [...this.#requests.values()];
    this.#requests.clear();
    clearTimeout(this.#timer);
    this.links.forEach((link) => {
      link.stop();
    });
    for (const { reject } of requests) {
      reject({ kind: 'closed' });
    }
    this.#connects.fail({ kind: 'closed' });
  }

  /** Returns how the nodes are. */
  health(): Health {
    return healthOf(this.#core, this.#ids, performance.now());
  }

  /**
   * Whether the near copy of a key is valid now; with `version`, whether one of that version is.
   */
  hasValidCopy(key: Uint8Array, version = NOTHING): boolean {
    return this.#core.nearHas(performance.now(), Date.now(), key, version);
  }

  /** Returns the ids of the nodes that hold a key, the first choice leading. */
  replicas(key: Uint8Array): string[] {
    return Array.from(this.#core.replicas(key), (node) => this.#ids[node]!);
  }

  /** Returns what the module has counted that users see. */
  counts(): Partial<DistributedStats> {
    const [repairs, failovers, hedges, hints] = this.#core.stats();
    return { repairs, failovers, hedges, hints } as Partial<DistributedStats>;
  }

  up({ node }: Session, kind: number): void {
    this.#sender.reset(node);
    this.#turn(UP, node, kind, this.links[node]?.aliasesAmong(this.links));
  }

  received(session: Session, bytes: Uint8Array): void {
    this.#judge(session, this.#turn(RECEIVED, session.node, 0, 0, bytes));
  }

  answered(session: Session, frame: number, status: number, bytes: Uint8Array): void {
    this.#judge(session, this.#turn(FRAME_DONE, session.node, frame, status, bytes));
  }

  pushed(node: number, bytes: Uint8Array): void {
    this.#turn(PUSHED, node, 0, 0, bytes);
  }

  refused(node: number): void {
    this.#turn(REFUSED, node);
  }

  lost(node: number): void {
    this.#sender.reset(node);
    this.#turn(DOWN, node, Number(this.links[node]?.isKept === true));
  }

  isSilent(node: number): boolean {
    return this.#core.isSilent(node);
  }

  longestMs(): number {
    return Math.min(this.#longestMs, DELAY_MAX_MS);
  }

  takeFrame(node: number): Uint8Array {
    return this.#isClosed ? NOTHING : this.#core.take(node);
  }

  setFull(node: number, isFull: boolean): void {
    this.#turn(FULL, node, Number(isFull));
  }

  #linksTo({ nodes }: Membership): NodeLink[] {
    return nodes.map(({ endpoint }, node) => new NodeLink(this, node, endpoint));
  }

  /** Opens the links, the first time. */
  #start(): void {
    if (!this.#isStarted && !this.#isClosed) {
      this.#isStarted = true;
      for (const link of this.links) {
        link.start();
      }
    }
  }

  /**
   * Gives nodes other addresses. To the module such a node was lost and comes back; the links to
   * the others stay as they are, with all that is under way on them.
   */
  #relink({ nodes }: Membership): void {
    for (const { id, endpoint } of nodes) {
      const node = this.#ids.indexOf(id);
      const former = this.links[node];
      if (former !== undefined && !this.#isClosed && !former.leadsTo(endpoint)) {
        const next = (this.links[node] = new NodeLink(this, node, endpoint));
        if (this.#isStarted) {
          former.stop();
          this.lost(node);
          next.start();
        }
      }
    }
  }

  /** Returns a Promise that `begin` settles, or one that is rejected because this is closed. */
  #promise<T>(
    begin: (resolve: (result: T) => void, reject: PendingRequest['reject']) => void,
  ): Promise<T> {
    return this.#isClosed ? rejected({ kind: 'closed' }) : new Promise<T>(begin);
  }

  #send({ kind, key, timeoutMs, ttlMs = 0, flags = 0, value = NOTHING }: NodeRequest): void {
    const [now, wall, id] = [performance.now(), Date.now(), this.#nextId++];
    this.#play(this.#core.ask(now, wall, kind, id, timeoutMs, ttlMs, flags, key, value));
  }

  /** Tells the module what has happened, and does what it says; nothing if this is closed. */
  #turn(kind: number, node = 0, number = 0, status = 0, bytes = NOTHING): TurnOutput | undefined {
    if (this.#isClosed) {
      return undefined;
    }
    const [now, wall] = [performance.now(), Date.now()];
    const output = this.#core.tell(now, wall, kind, node, number, status, bytes);
    if (this.links[node]?.hear(bytes, kind === FRAME_DONE) === true) {
      this.links[node].noteConflict(this.#ids[node]!, this.#core.conflict(node));
    }
    return this.#play(output);
  }

  #play(bytes: Uint8Array): TurnOutput {
    const output = readTurn(bytes, this.#ids);
    this.#allowedMs = output.longestMs;
    let wakeAt = output.wakeAt;
    if (!this.#connects.isEmpty) {
      const { read, write } = this.#membership;
      const health = this.health();
      this.#connects.settle(health, Math.max(read, write));
      wakeAt = Math.min(wakeAt, health.warmAt || Infinity);
    }
    this.#sender.schedule(output.pending, this.#requests.size > 1);
    this.#setTimer(wakeAt, this.#requests.size > output.outcomes.length);
    this.links.forEach((link, node) => {
      if ((output.dials >>> node) & 1) {
        link.dial();
      }
      if ((output.checks >>> node) & 1) {
        link.check();
      }
    });
    for (const key of output.drops) {
      this.#onDrop(key);
    }
    for (const [id, outcome] of output.outcomes) {
      const request = this.#requests.get(id);
      this.#requests.delete(id);
      if ('failure' in outcome) {
        request?.reject(withReasons(outcome.failure, this.links, this.#ids, request.ttlMs));
      } else {
        request?.resolve(outcome.result);
      }
    }
    if (this.#events.isUsed) {
      this.#events.update(this.health().nodes);
    }
    return output;
  }

  /** Does with the links what a turn has said after `session` brought bytes. */
  #judge(session: Session, output: TurnOutput | undefined): void {
    const { isOver = false, isProven = false, isApart = false } = output ?? {};
    session.isProven ||= isProven;
    // A port that is closed is lost for good; it is greeted again instead.
    if (isOver && !(isApart && this.links[session.node]?.isKept === false)) {
      session.end();
    }
    for (const link of isApart ? this.links : []) {
      link.release();
    }
  }

  /**
   * Has the module called at `wakeAt`, or earlier: a timer that is due too early finds nothing to
   * do, which is cheaper than to clear and set it with every request.
   */
  #setTimer(wakeAt: number, hasRequests = false): void {
    const { isBlocked } = this.#sender;
    const at = isBlocked ? Math.min(wakeAt, performance.now() + BUFFER_CHECK_MS) : wakeAt;
    const isAwaited = isBlocked || hasRequests;
    if (at < this.#timerAt || at === Infinity || isAwaited !== this.#isTimerAwaited) {
      clearTimeout(this.#timer);
      [this.#timerAt, this.#isTimerAwaited] = [at, isAwaited];
      const wake = (): void => {
        this.#timerAt = Infinity;
        this.#sender.checkBuffers();
        this.#turn(WAKE);
      };
      if (at < Infinity) {
        const ms = Math.max(0, Math.ceil(at - performance.now()));
        this.#timer = setTimeout(wake, Math.min(ms, DELAY_MAX_MS));
        if (!isAwaited) {
          unref(this.#timer);
        }
      }
    }
  }
}

const idsOf = ({ nodes }: Membership): string[] => nodes.map(({ id }) => id);
