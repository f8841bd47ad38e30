/**
 * What the coordinator's module is given when it is opened, and what each of its turns returns:
 * little-endian bytes for `src/wasm/cluster.rs` and from `src/wasm/turn_writer.rs`.
 */

import {
  CAUSES,
  DROP,
  END,
  HIT,
  IS_APART,
  IS_OVER,
  IS_PROVEN,
  LEASE,
  MISS,
  QUORUM,
  REPAIR_ASYNC,
  REPAIR_BLOCKING,
  REPAIR_OFF,
  STORED,
  TIMEOUT,
  TRUE,
  TTL,
} from '../../wasm/numbers/client.js';
import type { Failure } from '../links/cluster-errors.js';
import type { FoundEntry, Lease } from './backend.js';
import type { ClusterConfig, Membership } from './cluster-options.js';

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

const VERSION_BYTES = 16;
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
