/**
 * The commands that each engine offers; `engine-backend.ts` turns them into a backend.
 *
 * A value is stored behind a header of 20 bytes, the same in every engine and written by the native
 * gateway too (`docs/redis.md` has it as a table): 0xFF, the format (1), the codec's flags, 0,
 * and the version: 48 bits of milliseconds, 16 bits of counter and 64 of chance, big-endian. 0xFF
 * begins no text, so that what others wrote under the same key is told from ours.
 */

import { CacheSerializationError } from '../../base/errors.js';
import { FORMAT, newer } from '../../base/format.js';
import type { FoundEntry } from '../client/backend.js';

/** Aborts when a call is given up. Calls share it, so it may also abort after one has ended. */
export interface CallSignal extends AbortSignal {
  /** About when it aborts, by `performance.now()`. */
  readonly endsAt?: number;
}

/** How a value is stored. */
export interface PutOptions {
  readonly flags: number;
  /** Its life in milliseconds, within what the capabilities say; `Infinity` without an end. */
  readonly ttlMs: number;
  /** Only where nothing is held. */
  readonly ifAbsent?: boolean | undefined;
  /** Only where this version is held. */
  readonly ifVersion?: string | undefined;
}

/** What an engine can do; read before anything is connected. */
export interface EngineCapabilities {
  /** Whether `ifAbsent` and `ifVersion` are decided where writes are ordered. */
  readonly compareAndSet: boolean;
  /** Whether a life can be set anew without writing the value. */
  readonly touch: boolean;
  /** Whether it tells of changes, which a near cache needs. */
  readonly watch: boolean;
  /** The shortest life, in milliseconds. */
  readonly minTtlMs: number;
  /** The longest, in milliseconds; `Infinity` if it keeps entries without an end. */
  readonly maxTtlMs: number;
  /** The longest value, in bytes, header and all. */
  readonly maxValueBytes: number;
}

/** One process of an engine as this client sees it. */
export interface EngineServer {
  readonly id: string;
  readonly state: 'up' | 'suspect' | 'down';
  readonly rttMs: number;
}

/** The right to load a key, which ends by itself. */
export interface StoreLease {
  /** Has it last as long again as at first; whether it was still held. */
  renew(signal: CallSignal): Promise<boolean>;
  /** Gives it back, unless it is another's by now. */
  release(signal: CallSignal): Promise<unknown>;
}

/** The right to store what is loaded. Whoever removes or writes the key takes it away. */
export interface StoreGuard {
  /** Stores a value and ends the guard, if that is still there and no entry; whether it did. */
  fill(bytes: Uint8Array, how: PutOptions, signal: CallSignal): Promise<boolean>;
  /** Ends it without a value. */
  release(signal: CallSignal): Promise<unknown>;
}

/** How long a guard lasts whose loader has died, and so the longest load that is stored. */
export const GUARD_MS = 3_600_000;

/**
 * The commands of an engine. Every method rejects when it cannot be carried out: a failure never
 * reads as a miss. Once `signal` has aborted, it sends nothing more, and need not settle.
 */
export interface EngineStore {
  /** Whether it runs in an edge worker, where requests may share no queue and no timer. */
  readonly isAtEdge?: boolean;
  /** Returns the error for a call if no more than these may wait. */
  refuse?(waiting: number): Error | undefined;
  /** Connects and probes versions and modules; rejects with what is missing and what to do. */
  connect(): Promise<void>;
  /** What is held of a key. Its version is the 16 bytes of the header. */
  read(key: string, signal: CallSignal): Promise<FoundEntry | undefined>;
  /** Stores a value; whether its condition was met. */
  put(key: string, bytes: Uint8Array, how: PutOptions, signal: CallSignal): Promise<boolean>;
  /** Removes a key; whether it was held. */
  delete(key: string, signal: CallSignal): Promise<boolean>;
  /** Sets a life anew; whether the key was held. Only with the capability `touch`. */
  touch(key: string, ttlMs: number, signal: CallSignal): Promise<boolean>;
  /** Removes everything of this cache that was held when it began, and nothing of others. */
  clear(signal: CallSignal): Promise<void>;
  /** Takes the right to load a key for `ttlMs`; `undefined` while somebody else has it. */
  lease(key: string, ttlMs: number, signal: CallSignal): Promise<StoreLease | undefined>;
  /** Sets the guard of a key, or shares the one that is there; none may be given over an entry. */
  guard(key: string, signal: CallSignal): Promise<StoreGuard | undefined>;
  /**
   * Replaces connections that have gone silent. Called when calls have timed out; `isSilent` if no
   * other call was answered meanwhile.
   */
  check?(isSilent: boolean): void;
  /**
   * Tells of every change from when it resolves: a key, or `undefined` when anything may have
   * changed (a connection was lost, a clear). Resolves with what ends it. Only with `watch`.
   */
  watch(listener: (key: string | undefined) => void): Promise<() => Promise<void>>;
  /** How the servers are, as known; asks nothing. */
  servers(): readonly EngineServer[];
  /** Gives up what this engine opened itself; the user's own client stays open. */
  close(): Promise<void>;
}

/** How long the header is. */
export const HEADER_BYTES = 20;

/** Small values are cut from blocks of this size: an array of its own costs more than a `SET`. */
const BLOCK_BYTES = 16_384;
/** How many random bytes are fetched at once, for the same reason. */
const RANDOM_BYTES = 2048;

/** Puts headers before values. Each version is above those before it, by chance nobody else's. */
export class ValueWrapper {
  #lastMs = 0;
  #count = 0;
  #block = new ArrayBuffer(0);
  #used = 0;
  readonly #random = new Uint8Array(RANDOM_BYTES);
  #drawn = RANDOM_BYTES;

  /** Returns a value behind a header with a new version. */
  wrap(bytes: Uint8Array, flags: number): Uint8Array {
    const nowMs = Date.now();
    this.#count = nowMs > this.#lastMs ? 0 : this.#count + 1;
    this.#lastMs = Math.max(nowMs, this.#lastMs);
    if (this.#count > 0xffff) {
      this.#count = 0;
      this.#lastMs++;
    }
    const stored = this.#allocate(HEADER_BYTES + bytes.length);
    [stored[0], stored[1], stored[2]] = [MARK, FORMAT, flags];
    for (let at = 9, rest = this.#lastMs; at >= 4; at--, rest = Math.floor(rest / 256)) {
      stored[at] = rest % 256;
    }
    [stored[10], stored[11]] = [this.#count >> 8, this.#count];
    if (this.#drawn === RANDOM_BYTES) {
      crypto.getRandomValues(this.#random);
      this.#drawn = 0;
    }
    for (let at = 12; at < HEADER_BYTES; at++) {
      stored[at] = this.#random[this.#drawn++]!;
    }
    stored.set(bytes, HEADER_BYTES);
    return stored;
  }

  #allocate(length: number): Uint8Array {
    if (this.#used + length > this.#block.byteLength) {
      if (length > BLOCK_BYTES / 4) {
        return new Uint8Array(length);
      }
      [this.#block, this.#used] = [new ArrayBuffer(BLOCK_BYTES), 0];
    }
    this.#used += length;
    return new Uint8Array(this.#block, this.#used - length, length);
  }
}

/**
 * Reads a stored value that has `remainingMs` to live, for ever if that is negative.
 * @throws {CacheSerializationError} `ERR_CACHE_SERIALIZATION`: it is none of ours.
 */
export function unwrapValue(stored: Uint8Array, key: string, remainingMs: number): FoundEntry {
  const [mark, format] = [stored[0], stored[1]];
  if (stored.length < HEADER_BYTES || mark !== MARK || format !== FORMAT) {
    // Above this what begins with 0xFF is a picture, or text of two bytes a character.
    const isNewer = mark === MARK && format! > FORMAT && format! < 0x80;
    throw new CacheSerializationError(
      'ERR_CACHE_SERIALIZATION',
      `what is stored under this key ${
        isNewer ? newer(format!) : 'was written by another program: delete the key'
      }, or give the cache a bucket or prefix of its own`,
      { key },
    );
  }
  let createdAtMs = 0;
  for (let at = 4; at < 10; at++) {
    createdAtMs = createdAtMs * 256 + stored[at]!;
  }
  // Plain views: the library's `Buffer` is cut otherwise.
  const { buffer, byteOffset, length } = stored;
  return {
    value: new Uint8Array(buffer, byteOffset + HEADER_BYTES, length - HEADER_BYTES),
    flags: stored[2]!,
    createdAtMs,
    expiresAtMs: remainingMs < 0 ? Infinity : Date.now() + remainingMs,
    version: new Uint8Array(buffer, byteOffset + 4, HEADER_BYTES - 4),
  };
}

/** Returns the bytes of a version as users hold it; `undefined` if it is none. */
export function versionBytes(version: string): Uint8Array | undefined {
  return /^[\da-f]{32}$/.test(version)
    ? Uint8Array.from(version.match(/../g)!, (digits) => Number.parseInt(digits, 16))
    : undefined;
}

/** Returns a life as servers take it: whole milliseconds, which they add to a clock of 64 bits. */
export function lifeText(ttlMs: number, endless = ''): string {
  return ttlMs === Infinity ? endless : `${Math.min(Math.ceil(ttlMs), Number.MAX_SAFE_INTEGER)}`;
}

const MARK = 0xff;
