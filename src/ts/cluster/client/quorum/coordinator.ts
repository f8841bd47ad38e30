/**
 * The coordinator of a client: the only code that calls the client's WebAssembly module.
 *
 * The module (`src/cluster`) has the logic and does no I/O. In a *turn*, the module gets one event
 * and returns all its actions, as little-endian bytes from `src/wasm/turn_writer.rs`. Application
 * callbacks run after the turn, so they may use the client again, or close it.
 *
 * A request settles once: when the module reports its outcome, or when the coordinator is closed.
 * The module reports every outcome by its deadline, regardless of the state of the connections.
 */

import { outsideRequest } from '../../../base/platform.js';
import { ClientCore } from '../../../../../target/wasm/client/client.js';
import { unref } from '../../../base/clock.js';
import type { Key } from '../../../base/types.js';
import { DELAY_MAX_MS } from '../../../base/waiting.js';
import { warnOnce } from '../../../base/warning.js';
import {
  CAUSES,
  DOWN,
  DROP,
  END,
  FRAME_DONE,
  FULL,
  HAS_WARNING,
  HIT,
  IS_APART,
  IS_OVER,
  IS_PROVEN,
  LATE,
  LEASE,
  MISS,
  NODE_STATES,
  NOTE_MARKER,
  PUSHED,
  QUORUM,
  RECEIVED,
  REFUSED,
  RELEASE,
  REPAIR_ASYNC,
  REPAIR_BLOCKING,
  REPAIR_OFF,
  REPLACE_EXPIRE,
  REPLACE_LOAD,
  REPLACE_MARKER,
  STORED,
  TIMEOUT,
  TRUE,
  TTL,
  UP,
  WAKE,
} from '../../../wasm/numbers/client.js';
import { CHECK_FETCH_MS } from '../../../wasm/numbers/timing.js';
import { closedError, type Failure } from '../../links/errors.js';
import type { Session, SessionListener } from '../../links/session.js';
import { startTimeout } from '../../links/timeout.js';
import type { DistributedStats, NodeHealth } from '../../links/types.js';
import type { Token } from '../../links/tokens.js';
import { NOTHING, utf8 } from '../../links/wire.js';
import type { FoundEntry, Lease, StatesListener } from '../backend.js';
import { FrameSender, NodeLink, withReasons, type FrameSource } from './links.js';
import type { ClusterConfig, Membership } from '../options.js';

/** The length of a version. */
const VERSION_BYTES = 16;

/** The polling interval for full send buffers. Sockets have no event for a drained buffer. */
const BUFFER_CHECK_MS = 10;

/** The usual size of the buffer from which turns are read. */
const BUFFER_BYTES = 2 ** 16;

const REPLACEMENTS = { load: REPLACE_LOAD, expire: REPLACE_EXPIRE, marker: REPLACE_MARKER };

/** Why an entry is replaced: see `src/cluster/coordinator/replace.rs`. */
export type ReplaceKind = keyof typeof REPLACEMENTS;

/** A time by both local clocks: the first may stop during sleep, and the second may be set. */
export type Moment = readonly [instantMs: number, wallMs: number];

const moment = (): Moment => [performance.now(), Date.now()];

/** A request to the nodes. */
export interface NodeRequest {
  readonly kind: number;
  readonly key: Uint8Array;
  readonly timeoutMs: number;
  readonly ttlMs?: number;
  readonly value?: Uint8Array;
  readonly flags?: number;
}

/** A request that has not settled. */
interface PendingRequest {
  readonly ttlMs: number | undefined;
  readonly at: Moment;
  resolve(result: Result): void;
  reject(failure: Failure | Error): void;
}

/** A client's module and its links; opens nothing before the first request. */
export class Coordinator implements SessionListener, FrameSource {
  readonly token: Token;
  links: NodeLink[];
  /** The number of leases that have not been released. */
  leases = 0;
  readonly #core: ClientCore;
  readonly #config: ClusterConfig<unknown>;
  readonly #events: StatesListener;
  readonly #onDrop: (key: Key) => void;
  readonly #requests = new Map<number, PendingRequest>();
  readonly #connects = new Set<PendingConnect>();
  readonly #sender = new FrameSender(this);
  #membership: Membership;
  #ids: string[];
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = Infinity;
  /** Whether the timer is for requests. Only then does it keep the process alive. */
  #isTimerAwaited = false;
  /** The longest timeout of any request so far. `#allowedMs` is the nodes' current limit. */
  #longestMs: number;
  #allowedMs = 0;
  /** The end of the pause of {@link #isResting}; 0 after a call. */
  #restUntil = 0;
  #nextId = 1;
  #isStarted = false;
  #isClosed = false;

  /** `onDrop` is called with keys whose near copies are no longer valid. */
  constructor(
    config: ClusterConfig<unknown>,
    membership: Membership,
    events: StatesListener,
    onDrop: (key: Key) => void,
  ) {
    // `readMembership` has already rejected every option that the module would refuse.
    this.#core = ClientCore.open(...encodeOptions(config, membership))!;
    this.#config = config;
    this.#events = events;
    this.#onDrop = onDrop;
    this.token = config.token;
    this.#membership = membership;
    this.#ids = idsOf(membership);
    this.links = this.#linksTo(membership);
    this.#longestMs = config.timeout;
    // Sets the initial states, so that the change from down to connecting emits no event.
    events.reset(this.reportedNodes());
  }

  /** Sends a request whose key and value are within the limits; rejects with a {@link Failure}. */
  request(request: NodeRequest): Promise<Result> {
    this.#start();
    this.#recordCall();
    return this.#promise((resolve, reject) => {
      const at = moment();
      this.#requests.set(this.#nextId, { resolve, reject, ttlMs: request.ttlMs, at });
      this.#send(request, at);
      this.#longestMs = Math.max(this.#longestMs, Math.min(request.timeoutMs, this.#allowedMs));
    });
  }

  /** Whether no call waits, and nothing is about to be sent. */
  get isIdle(): boolean {
    const calls = this.#requests.size + this.leases + this.#connects.size;
    return calls === 0 && !this.#sender.isScheduled;
  }

  /** Stops the timer until the next request. */
  stopTimer(): void {
    this.#setTimer(Infinity);
  }

  /** Releases a lease without waiting for an answer; `undefined` for one that is left to expire. */
  release(lease: Uint8Array | undefined): void {
    this.leases--;
    if (!this.#isClosed && lease !== undefined) {
      this.#send({ kind: RELEASE, key: lease, timeoutMs: this.#config.timeout });
    }
  }

  /** Passes on the version and key of a marker: see `src/cluster/coordinator/renewal.rs`. */
  noteMarker(marker: Uint8Array): void {
    this.#send({ kind: NOTE_MARKER, key: marker, timeoutMs: this.#config.timeout });
  }

  /**
   * Resolves when enough nodes for a read and a write quorum are up and have finished warming up.
   * After the timeout, it is enough that they are up.
   */
  connect(): Promise<void> {
    this.#start();
    this.#recordCall();
    return this.#promise<void>((resolve, reject) => {
      const cancel = startTimeout(this.#config.timeout, () => {
        pending.isLate = true;
        this.#turn(WAKE);
      });
      const settle = (result: Failure | Error | true): void => {
        cancel();
        this.#connects.delete(pending);
        if (result === true) {
          resolve();
        } else {
          reject('kind' in result ? withReasons(result, this.links, this.#ids) : result);
        }
      };
      const pending = { since: performance.now(), isLate: false, settle };
      this.#connects.add(pending);
      this.#turn(WAKE);
      this.links.forEach((link) => {
        link.dial();
      });
    });
  }

  /**
   * Switches to the nodes of a higher epoch: all links are replaced, and pending requests restart.
   * Within an epoch, only the addresses of nodes may change.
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
    const former = this.links;
    const wasStarted = this.#isStarted;
    this.#membership = membership;
    this.#ids = idsOf(membership);
    this.links = this.#linksTo(membership);
    this.#sender.reset();
    this.#events.reset(this.reportedNodes());
    this.#isStarted = false;
    former.forEach((link) => {
      link.stop();
    });
    this.#apply(output);
    if (wasStarted) {
      this.#start();
    }
  }

  /** Rejects pending requests, closes the links and stops the timer permanently. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.links.forEach((link) => {
      link.stop();
    });
    for (const { reject } of this.#requests.values()) {
      reject(closedError());
    }
    this.#requests.clear();
    for (const { settle } of this.#connects) {
      settle(closedError());
    }
  }

  /** Returns the states that the application sees: a proxy's 503 makes a node suspect only here. */
  reportedNodes(): NodeHealth[] {
    return this.#health().nodes.map((health, node) => {
      const isSuspect = health.state === 'up' && this.links[node]?.session?.isSuspect === true;
      return isSuspect ? { ...health, state: 'suspect' } : health;
    });
  }

  /**
   * Whether the near copy of a key is valid now, and has `version` if one is passed. It counts as a
   * call, because a near hit makes no request.
   */
  hasValidCopy(key: Uint8Array, version = NOTHING): boolean {
    this.#recordCall();
    return this.#core.nearHas(performance.now(), Date.now(), key, version);
  }

  /** Returns the time of the nodes; `undefined` until one has reported it. */
  now(): number | undefined {
    return this.#core.wallMs(performance.now(), Date.now()) || undefined;
  }

  /** Returns the version for a write over `held` that loses against all writes since its read. */
  replacingVersion({ version, readAt }: HeldEntry, kind: ReplaceKind): Uint8Array {
    return this.#core.replacingVersion(...moment(), ...readAt, version, REPLACEMENTS[kind]);
  }

  /** Returns the ids of the nodes that hold a key, in the order of preference. */
  replicas(key: Uint8Array): string[] {
    return Array.from(this.#core.replicas(key), (node) => this.#ids[node]!);
  }

  /** Returns the module's counters for the public statistics. */
  counts(): Partial<DistributedStats> {
    const [repairs, failovers, hedges, hints] = this.#core.stats();
    return { repairs, failovers, hedges, hints } as Partial<DistributedStats>;
  }

  up({ node }: Session, kind: number): void {
    this.#sender.reset(node);
    this.#turn(UP, node, kind, this.links[node]?.aliasesAmong(this.links));
  }

  received(session: Session, bytes: Uint8Array): void {
    this.#updateSession(session, this.#turn(RECEIVED, session.node, 0, 0, bytes));
  }

  answered(session: Session, frame: number, status: number, bytes: Uint8Array): void {
    const link = this.links[session.node]!;
    link.isLate = status === LATE;
    if (link.isLate) {
      // By then the requests to the other nodes, and the checks, have ended too.
      this.#restUntil = performance.now() + this.longestMs() + CHECK_FETCH_MS;
    }
    this.#updateSession(session, this.#turn(FRAME_DONE, session.node, frame, status, bytes));
  }

  pushed(node: number, bytes: Uint8Array): void {
    this.#turn(PUSHED, node, 0, 0, bytes);
  }

  refused(node: number): void {
    this.#turn(REFUSED, node);
  }

  lost(node: number): void {
    this.#sender.reset(node);
    this.#turn(DOWN, node, Number(this.links[node]?.reconnects === true));
  }

  isSilent(node: number): boolean {
    return this.#core.isSilent(node);
  }

  longestMs(): number {
    return Math.min(this.#longestMs, DELAY_MAX_MS);
  }

  takeFrame(node: number): Uint8Array {
    return this.#isClosed || this.#isResting(node) ? NOTHING : this.#core.take(node);
  }

  setFull(node: number, isFull: boolean): void {
    this.#turn(FULL, node, Number(isFull));
  }

  /**
   * Whether a silent HTTP node gets no request now. A request of `fetch` keeps the process alive,
   * so greetings without a pause would never let a script end. Any call ends the pause.
   */
  #isResting(node: number): boolean {
    if (this.links[node]?.isLate !== true || this.#requests.size + this.#connects.size > 0) {
      return false;
    }
    return performance.now() < this.#restUntil;
  }

  /** Returns the states of the nodes, as the module knows them. */
  #health(): Health {
    const numbers = this.#core.health(performance.now(), Date.now());
    const nodes = this.#ids.map((id, node) => {
      const [state, cause, rttMs] = numbers.subarray(1 + 3 * node);
      return { id, state: NODE_STATES[state!]!, rttMs: rttMs!, cause: causeOf(cause!) };
    });
    return { warmAt: numbers[0]!, nodes };
  }

  #linksTo({ nodes }: Membership): NodeLink[] {
    return nodes.map((member, node) => new NodeLink(this, node, member));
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

  #recordCall(): void {
    this.#restUntil = 0;
    for (const link of this.links) {
      link.recordCall();
    }
  }

  /**
   * Changes the addresses of nodes. The module sees each such node disconnect and reconnect. The
   * other links and their pending messages are unaffected.
   */
  #relink({ nodes }: Membership): void {
    for (const member of nodes) {
      const node = this.#ids.indexOf(member.id);
      const former = this.links[node];
      if (former !== undefined && !this.#isClosed && !former.leadsTo(member.endpoint)) {
        const next = new NodeLink(this, node, member);
        this.links[node] = next;
        if (this.#isStarted) {
          former.stop();
          this.lost(node);
          next.start();
        }
      }
    }
  }

  /** Returns a Promise that `begin` settles, or a rejected Promise after `close`. */
  #promise<T>(
    begin: (resolve: (result: T) => void, reject: PendingRequest['reject']) => void,
  ): Promise<T> {
    return this.#isClosed ? Promise.reject(closedError()) : new Promise<T>(begin);
  }

  #send(request: NodeRequest, [now, wall] = moment()): void {
    const { kind, key, timeoutMs, ttlMs = 0, flags = 0, value = NOTHING } = request;
    const id = this.#nextId++;
    this.#apply(this.#core.ask(now, wall, kind, id, timeoutMs, ttlMs, flags, key, value));
  }

  /** Passes an event to the module and applies its output. Does nothing after `close`. */
  #turn(kind: number, node = 0, number = 0, status = 0, bytes = NOTHING): TurnOutput | undefined {
    if (this.#isClosed) {
      return undefined;
    }
    const now = performance.now();
    const wall = Date.now();
    const output = this.#core.tell(now, wall, kind, node, number, status, bytes);
    if (this.links[node]?.readGreeting(bytes, kind === FRAME_DONE) === true) {
      this.links[node].noteConflict(this.#ids[node]!, this.#core.conflict(node));
    }
    return this.#apply(output);
  }

  #apply(bytes: Uint8Array): TurnOutput {
    const output = readTurn(bytes, this.#ids, this.#requests);
    this.#allowedMs = output.longestMs;
    if (output.hasWarning) {
      warnOnce(utf8.decode(this.#core.takeWarning()));
    }
    let wakeAt = output.wakeAt;
    if (this.#connects.size > 0) {
      const { read, write } = this.#membership;
      const health = this.#health();
      for (const pending of this.#connects) {
        settleIfDecided(pending, health, Math.max(read, write));
      }
      wakeAt = Math.min(wakeAt, health.warmAt || Infinity);
    }
    this.#sender.schedule(output.pending, this.#requests.size > 1);
    this.#setTimer(wakeAt, this.#requests.size > output.outcomes.length);
    this.links.forEach((link, node) => {
      if ((output.dials >>> node) & 1) {
        link.dial();
      }
      if ((output.checks >>> node) & 1 && !this.#isResting(node)) {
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
      this.#events.update(this.reportedNodes());
    }
    return output;
  }

  /** Updates the session and the links after the module has processed bytes from `session`. */
  #updateSession(session: Session, output: TurnOutput | undefined): void {
    const { isOver = false, isProven = false, nodesDiffer = false } = output ?? {};
    session.isProven ||= isProven;
    // A node may detach a port whose connection closes, so there only the handshake is repeated.
    if (isOver && !(nodesDiffer && this.links[session.node]?.reconnects === false)) {
      session.end();
    }
    for (const link of nodesDiffer ? this.links : []) {
      link.release();
    }
  }

  /**
   * Wakes the module at `wakeAt` or earlier. A timer that fires too early finds nothing to do,
   * which is cheaper than clearing and setting it for every request.
   */
  #setTimer(wakeAt: number, hasRequests = false): void {
    const { isBlocked } = this.#sender;
    const at = isBlocked ? Math.min(wakeAt, performance.now() + BUFFER_CHECK_MS) : wakeAt;
    const isAwaited = isBlocked || hasRequests;
    if (at < this.#timerAt || at === Infinity || isAwaited !== this.#isTimerAwaited) {
      clearTimeout(this.#timer);
      this.#timerAt = at;
      this.#isTimerAwaited = isAwaited;
      const wake = (): void => {
        this.#timerAt = Infinity;
        this.#sender.checkBuffers();
        this.#turn(WAKE);
      };
      if (at < Infinity) {
        const ms = Math.max(0, Math.ceil(at - performance.now()));
        this.#timer = outsideRequest(() => setTimeout(wake, Math.min(ms, DELAY_MAX_MS)));
        if (!isAwaited) {
          unref(this.#timer);
        }
      }
    }
  }
}

const idsOf = ({ nodes }: Membership): string[] => nodes.map(({ id }) => id);

/** The state of all nodes. */
interface Health {
  /** When the nodes that are up will accept all writes after their start; 0 if they do now. */
  readonly warmAt: number;
  readonly nodes: (NodeHealth & { readonly cause: CauseName })[];
}

/** A call of `connect` that has not settled. */
interface PendingConnect {
  readonly since: number;
  isLate: boolean;
  settle(result: Failure | Error | true): void;
}

/**
 * Resolves a call of `connect` if `needed` nodes are up and none of them has just started. Rejects
 * it if that can no longer happen in time.
 */
function settleIfDecided(
  { since, isLate, settle }: PendingConnect,
  { warmAt, nodes }: Health,
  needed: number,
): void {
  // A node with a wrong clock counts, since calls may still succeed with it.
  const missing = nodes.filter(({ state, cause }) => state !== 'up' && cause !== 'clock');
  const received = nodes.length - missing.length;
  const refusals = nodes.filter(({ cause }) => cause === 'auth').length;
  if (received >= needed) {
    if (isLate || warmAt === 0) {
      settle(true);
    }
  } else if (isLate || nodes.length - refusals < needed) {
    const causes = missing.map(({ id, cause }) => ({
      node: id,
      state: cause === 'timeout' && !isLate ? ('pending' as const) : cause,
      ms: performance.now() - since,
    }));
    settle({ kind: 'quorum', operation: 'read', required: needed, received, causes });
  }
}

/** An entry that a read has found on the nodes. */
export interface NodeEntry extends FoundEntry {
  readonly mayFillNear: boolean;
  /** When the read was requested. */
  readonly readAt: Moment;
}

/** The entry that a replacement overwrites. */
export type HeldEntry = Pick<NodeEntry, 'version' | 'readAt'>;

/** The right to load a key, which no node grants to another client before it expires. */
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
type Outcome = { readonly failure: Failure } | { readonly result: Result };

/** The output of a turn of the module. */
interface TurnOutput {
  /** Keys whose near copies are no longer valid. */
  readonly drops: Key[];
  readonly outcomes: [id: number, outcome: Outcome][];
  /** Whether the connection that bytes came from is to be closed. */
  readonly isOver: boolean;
  /** Whether the node on that connection has accepted the handshake. */
  readonly isProven: boolean;
  /** Whether clients disagree about the nodes, so that all connections are to be closed. */
  readonly nodesDiffer: boolean;
  readonly hasWarning: boolean;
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

/** Converts the module's code for a node's failure to the name used in errors. */
function causeOf(number: number): CauseName {
  const cause = CAUSES[number]!;
  return cause === 'down' ? 'open' : cause === 'conflict' ? 'refused' : cause;
}

/** Why a node did not contribute to a quorum. */
type CauseName = Exclude<(typeof CAUSES)[number], 'down' | 'conflict'> | 'open';

/** All coordinators share this reader, since a turn is decoded synchronously. */
let reader: Reader | undefined;

/** Decodes the output of a turn; `ids` are those of the nodes. */
function readTurn(
  bytes: Uint8Array,
  ids: readonly string[],
  requests: ReadonlyMap<number, PendingRequest>,
): TurnOutput {
  reader ??= new Reader();
  reader.open(bytes);
  const drops: Key[] = [];
  const outcomes: TurnOutput['outcomes'] = [];
  for (let tag = reader.byte(); tag !== END; tag = reader.byte()) {
    if (tag === DROP) {
      drops.push(utf8.decode(reader.bytes()));
    } else {
      const id = reader.number();
      outcomes.push([id, readOutcome(reader, tag, ids, bytes, requests.get(id))]);
    }
  }
  const flags = reader.byte();
  const wakeAt = reader.number();
  const longestMs = reader.number();
  const dials = reader.word();
  const checks = reader.word();
  const pending: number[] = [];
  while (pending.length < ids.length) {
    pending.push(reader.word());
  }
  const isOver = (flags & IS_OVER) > 0;
  const isProven = (flags & IS_PROVEN) > 0;
  const nodesDiffer = (flags & IS_APART) > 0;
  return {
    drops,
    outcomes,
    isOver,
    isProven,
    nodesDiffer,
    hasWarning: (flags & HAS_WARNING) > 0,
    wakeAt,
    longestMs,
    dials,
    checks,
    pending,
  };
}

function readOutcome(
  reader: Reader,
  tag: number,
  ids: readonly string[],
  turn: Uint8Array,
  request: PendingRequest | undefined,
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
  const expiresAtMs = reader.number();
  const createdAtMs = reader.number();
  const flags = reader.word();
  const mayFillNear = reader.byte() !== 0;
  const value = reader.viewOf(turn);
  // Only the release of a lease is sent without a pending request.
  const readAt = request!.at;
  return { result: { value, flags, expiresAtMs, createdAtMs, version, mayFillNear, readAt } };
}

function readFailure(reader: Reader, tag: number, ids: readonly string[]): Failure {
  if (tag !== QUORUM) {
    const kind = tag === TTL ? 'ttl' : tag === TIMEOUT ? 'timeout' : 'busy';
    return { kind, limit: reader.number() };
  }
  const operation = reader.byte() === 0 ? 'read' : 'write';
  const required = reader.byte();
  const received = reader.byte();
  const causes = Array.from({ length: reader.byte() }, () => ({
    node: ids[reader.byte()] ?? '',
    state: causeOf(reader.byte()),
    ms: reader.number(),
  }));
  return { kind: 'quorum', operation, required, received, causes };
}

/**
 * Reads fields sequentially from a copy in a reused buffer. Creating a `DataView` for each array
 * would cost more than the rest of the decoding.
 */
class Reader {
  #bytes = new Uint8Array(BUFFER_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #at = 0;

  /** Copies `bytes` into the buffer and resets the read position. */
  open(bytes: Uint8Array): void {
    this.#at = 0;
    const { length } = bytes;
    const capacity = this.#bytes.length;
    // Grows the buffer for a large output, and shrinks it again afterwards.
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

  /** Like `bytes`, but returns a view of `opened`, the array that was passed to `open`. */
  viewOf(opened: Uint8Array): Uint8Array {
    const length = this.word();
    this.#at += length;
    return opened.subarray(this.#at - length, this.#at);
  }
}

const REPAIRS = { blocking: REPAIR_BLOCKING, async: REPAIR_ASYNC, off: REPAIR_OFF };
/** How many near copies the coordinator keeps track of; each costs it 100 bytes and its key. */
const NEAR_COPIES_MAX = 65_536;

/** Returns the options for `src/wasm/cluster.rs`: numbers, and names as bytes. */
function encodeOptions(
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

/** Returns four random 32-bit words that make this client unique. */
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
