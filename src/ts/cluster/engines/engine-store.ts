/**
 * The commands that each engine offers; `engine-backend.ts` turns them into a backend.
 *
 * A value is stored behind a header of 20 bytes, the same in every engine and written by the native
 * gateway too (`docs/redis.md` has it as a table): 0xFF, the format (1), the codec's flags, 0,
 * and the version: 48 bits of milliseconds, 16 bits of counter and 64 of chance, big-endian. 0xFF
 * begins no text, so that what others wrote under the same key is told from ours.
 */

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
