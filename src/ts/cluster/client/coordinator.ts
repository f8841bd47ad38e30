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
  CAUSES,
  DOWN,
  DROP,
  END,
  FILL,
  FRAME_DONE,
  FULL,
  HIT,
  IS_APART,
  IS_OVER,
  IS_PROVEN,
  LEASE,
  MISS,
  NODE_STATES,
  PUSHED,
  QUORUM,
  RECEIVED,
  REFUSED,
  RELEASE,
  REPAIR_ASYNC,
  REPAIR_BLOCKING,
  REPAIR_OFF,
  STORED,
  TIMEOUT,
  TRUE,
  TTL,
  UP,
  WAKE,
} from '../../wasm/numbers/client.js';
import { rejected, type Failure } from '../links/errors.js';
import type { Session, SessionListener } from '../links/session.js';
import { startTimeout } from '../links/timeout.js';
import type { DistributedStats, NodeHealth } from '../links/types.js';
import type { FoundEntry, Lease, StatesListener } from './backend.js';
import { FrameSender, NodeLink, withReasons, type FrameSource } from './links.js';
import type { ClusterConfig, Membership } from './options.js';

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

/** What the coordinator knows of all nodes. */
export interface Health {
  /** When the nodes that are up will take every write; 0 if they do now. */
  readonly warmAt: number;
  readonly nodes: (NodeHealth & { readonly cause: NodeCause })[];
}

/** How many numbers the module returns for each node. */
const FIELDS = 3;

/** Asks the module. */
export function healthOf(core: ClientCore, ids: readonly string[], now: number): Health {
  const numbers = core.health(now, Date.now());
  const nodes = ids.map((id, node) => {
    const [state, cause, rttMs] = numbers.subarray(1 + node * FIELDS);
    return { id, state: NODE_STATES[state!]!, rttMs: rttMs!, cause: causeOf(cause!) };
  });
  return { warmAt: numbers[0]!, nodes };
}

/** A call of `connect` that has not settled. */
interface PendingConnect {
  readonly since: number;
  isLate: boolean;
  cancel(): void;
  resolve(): void;
  reject(failure: Failure): void;
}

/** The calls of `connect` that wait for enough nodes. */
export class PendingConnects {
  #waiting: PendingConnect[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Adds a call, which waits `timeoutMs` at most; then `onLate` has to call {@link settle}. */
  add(
    resolve: PendingConnect['resolve'],
    reject: PendingConnect['reject'],
    timeoutMs: number,
    onLate: () => void,
  ): void {
    const cancel = startTimeout(timeoutMs, () => {
      one.isLate = true;
      onLate();
    });
    const one = { resolve, reject, cancel, since: performance.now(), isLate: false };
    this.#waiting.push(one);
  }

  /** Settles those for which enough nodes are up, or will not be in time. */
  settle(health: Health, needed: number): void {
    const now = performance.now();
    this.#waiting = this.#waiting.filter((one) => {
      const result = resultOf(one, health, needed, now);
      if (result === undefined) {
        return true;
      }
      one.cancel();
      if (result === true) {
        one.resolve();
      } else {
        one.reject(result);
      }
      return false;
    });
  }

  /** Rejects all. */
  fail(failure: Failure): void {
    for (const { reject, cancel } of this.#waiting.splice(0)) {
      cancel();
      reject(failure);
    }
  }
}

/**
 * Returns `true` if `needed` nodes are up and none of those has just started, the failure if that
 * cannot come any more, `undefined` while it may.
 */
function resultOf(
  { since, isLate }: PendingConnect,
  { warmAt, nodes }: Health,
  needed: number,
  now: number,
): Failure | true | undefined {
  const missing = nodes.filter(({ state }) => state !== 'up');
  const received = nodes.length - missing.length;
  if (received >= needed) {
    return isLate || warmAt === 0 ? true : undefined;
  }
  const refusals = nodes.filter(({ cause }) => cause === 'auth').length;
  if (!isLate && nodes.length - refusals >= needed) {
    return undefined;
  }
  const causes = missing.map(({ id, cause }) => ({
    node: id,
    state: cause === 'timeout' && !isLate ? ('pending' as const) : cause,
    ms: now - since,
  }));
  return { kind: 'quorum', isWrite: false, required: needed, received, causes };
}

/*
 * What the coordinator's module is given when it is opened, and what each of its turns returns:
 * little-endian bytes for `src/wasm/cluster.rs` and from `src/wasm/turn_writer.rs`.
 */

/** An entry that a read has found on the nodes. */
export interface NodeEntry extends FoundEntry {
  readonly version: Uint8Array;
  readonly mayFillNear: boolean;
}

/** The right to load a key, which no node gives to another client before it expires. */
export interface NodeLease extends Lease {
  readonly key: Uint8Array;
  readonly version: Uint8Array;
}

/** The acknowledgement of a write. */
export interface WriteResult {
  readonly stored: Uint8Array;
  readonly removed: boolean;
}

/** What a request resolves with; `undefined` if nothing was found. */
export type Result = NodeEntry | NodeLease | WriteResult | boolean | undefined;

/** How a request has ended. */
export type Outcome = { readonly failure: Failure } | { readonly result: Result };

/** What a turn of the module wants done. */
export interface TurnOutput {
  /** Keys whose near copies are no longer valid. */
  readonly drops: Uint8Array[];
  readonly outcomes: [id: number, outcome: Outcome][];
  /** Whether the connection that bytes came from is to be closed. */
  readonly isOver: boolean;
  /** Whether the node at its end has accepted the greeting. */
  readonly isProven: boolean;
  /** Whether clients disagree about the nodes, so that all connections are to be closed. */
  readonly isApart: boolean;
  /** When the module is to be called again, by `performance.now()`. */
  readonly wakeAt: number;
  /** The longest timeout that the nodes allow. */
  readonly longestMs: number;
  /** The nodes to reconnect to at once, a bit each. */
  readonly dials: number;
  /** The nodes whose links need a check, a bit each. */
  readonly checks: number;
  /** How many bytes are to be sent to each node. */
  readonly pending: number[];
}

/** Returns why a node did not count, by the name that errors give it. */
export function causeOf(number: number): NodeCause {
  const cause = CAUSES[number]!;
  return cause === 'down' ? 'open' : cause === 'conflict' ? 'refused' : cause;
}

/** Why a node did not count. */
export type NodeCause = Exclude<(typeof CAUSES)[number], 'down' | 'conflict'> | 'open';
const BUFFER_BYTES = 2 ** 16;

/** One for all coordinators: a turn is read before anything else runs. */
let reader: Reader | undefined;

/** Decodes the output of a turn; `ids` are those of the nodes. */
export function readTurn(bytes: Uint8Array, ids: readonly string[]): TurnOutput {
  reader ??= new Reader();
  reader.open(bytes);
  const drops: Uint8Array[] = [];
  const outcomes: TurnOutput['outcomes'] = [];
  for (let tag = reader.byte(); tag !== END; tag = reader.byte()) {
    if (tag === DROP) {
      drops.push(reader.bytes());
    } else {
      outcomes.push([reader.number(), readOutcome(reader, tag, ids, bytes)]);
    }
  }
  const flags = reader.byte();
  const [wakeAt, longestMs] = [reader.number(), reader.number()];
  const dials = reader.word();
  const checks = reader.word();
  const pending: number[] = [];
  while (pending.length < ids.length) {
    pending.push(reader.word());
  }
  const isOver = (flags & IS_OVER) > 0;
  const isProven = (flags & IS_PROVEN) > 0;
  const isApart = (flags & IS_APART) > 0;
  return { drops, outcomes, isOver, isProven, isApart, wakeAt, longestMs, dials, checks, pending };
}

function readOutcome(
  reader: Reader,
  tag: number,
  ids: readonly string[],
  turn: Uint8Array,
): Outcome {
  if (tag >= QUORUM) {
    return { failure: readFailure(reader, tag, ids) };
  }
  if (tag < HIT) {
    return { result: tag === MISS ? undefined : tag === TRUE };
  }
  const version = reader.raw(VERSION_BYTES);
  if (tag === LEASE) {
    return { result: { key: reader.bytes(), version } };
  }
  if (tag === STORED) {
    return { result: { stored: version, removed: reader.byte() !== 0 } };
  }
  const [expiresAtMs, createdAtMs] = [reader.number(), reader.number()];
  const [flags, mayFillNear] = [reader.word(), reader.byte() !== 0];
  const value = reader.viewOf(turn);
  return { result: { value, flags, expiresAtMs, createdAtMs, version, mayFillNear } };
}

function readFailure(reader: Reader, tag: number, ids: readonly string[]): Failure {
  if (tag !== QUORUM) {
    const limit = reader.number();
    if (tag === TTL) {
      return { kind: 'ttl', maxTtlMs: limit };
    }
    return tag === TIMEOUT ? { kind: 'timeout', maxOpMs: limit } : { kind: 'busy', limit };
  }
  const isWrite = reader.byte() !== 0;
  const [required, received] = [reader.byte(), reader.byte()];
  const causes = Array.from({ length: reader.byte() }, () => ({
    node: ids[reader.byte()] ?? '',
    state: causeOf(reader.byte()),
    ms: reader.number(),
  }));
  return { kind: 'quorum', isWrite, required, received, causes };
}

/**
 * Reads fields in their order, from a copy in a buffer that is used again: a `DataView` of each
 * array would cost more than everything else here.
 */
class Reader {
  #bytes = new Uint8Array(BUFFER_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;

  /** Copies other bytes and begins to read them. */
  open(bytes: Uint8Array): void {
    this.#at = 0;
    const { length } = bytes;
    const capacity = this.#bytes.length;
    // The buffer that one long output needs is not kept.
    if (length > capacity || capacity > Math.max(length, BUFFER_BYTES)) {
      this.#bytes = new Uint8Array(Math.max(length, BUFFER_BYTES));
      this.#view = new DataView(this.#bytes.buffer);
    }
    this.#bytes.set(bytes);
  }

  byte(): number {
    return this.#bytes[this.#at++]!;
  }

  word(): number {
    this.#at += 4;
    return this.#view.getUint32(this.#at - 4, true);
  }

  number(): number {
    this.#at += 8;
    return this.#view.getFloat64(this.#at - 8, true);
  }

  /** Returns a copy of the next bytes. */
  raw(length: number): Uint8Array {
    this.#at += length;
    return this.#bytes.slice(this.#at - length, this.#at);
  }

  bytes(): Uint8Array {
    return this.raw(this.word());
  }

  /** The same without a copy, of the bytes that were opened. */
  viewOf(opened: Uint8Array): Uint8Array {
    const length = this.word();
    this.#at += length;
    return opened.subarray(this.#at - length, this.#at);
  }
}

const REPAIRS = { blocking: REPAIR_BLOCKING, async: REPAIR_ASYNC, off: REPAIR_OFF };
/** How many near copies the coordinator keeps track of; each costs it 100 bytes and its key. */
const NEAR_COPIES_MAX = 65_536;

/** Returns the options of a client as the module takes them: numbers, and names as bytes. */
export function encodeOptions(
  { readRepair, hedge, near, timeout, maxTtl }: ClusterConfig<unknown>,
  { nodes, epoch, replicas, read, write }: Membership,
): [Float64Array, Uint8Array] {
  const encoder = new TextEncoder();
  const names = nodes.flatMap(({ id, zone }) => [encoder.encode(id), encoder.encode(zone)]);
  return [
    Float64Array.of(
      ...randomWords(),
      ...[epoch, replicas, read, write, REPAIRS[readRepair], Number(hedge)],
      ...[near === undefined ? 0 : NEAR_COPIES_MAX, timeout, maxTtl],
      ...nodes.flatMap(({ weight }, at) => [
        weight,
        names[2 * at]!.length,
        names[2 * at + 1]!.length,
      ]),
    ),
    Uint8Array.from(names.flatMap((name) => [...name])),
  ];
}

/** Returns four random words, which no other client has. */
function randomWords(): Uint32Array {
  const words = new Uint32Array(4);
  try {
    crypto.getRandomValues(words);
  } catch {
    // An edge worker has no source of randomness outside of a request.
    words.forEach((_, at) => (words[at] = Math.random() * 2 ** 32));
  }
  return words;
}
