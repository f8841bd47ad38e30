/** The local copies that answer reads of consistency `one`. The backend tracks which are valid. */

import type { Freshness } from '../../../base/load-rules.js';
import { isObject } from '../../../base/platform.js';
import { METRICS, NEAR_STORES, type CacheHooks } from '../../../base/symbols.js';
import type { Key } from '../../../base/types.js';
import { warnOnce } from '../../../base/warning.js';
import type { NearStore } from '../../links/types.js';
import type { EncodedKey } from '../backend.js';
import type { UnwrappedEntry, Tokens } from '../formats/envelope.js';

/** The longest time for which a copy is used without asking, in milliseconds. */
export const COPY_MS_MAX = 60_000;
/** The most entries of each table beside the caller's cache, even if that has no limit. */
const TABLE_MAX = 50_000;
/** How many more rows than twice those in use the tables may have. A token counts as a row. */
const SPARE_ROWS = 256;

/** What the envelope of a copied entry has said. */
interface CopiedEnvelope extends Freshness {
  readonly tokens: Tokens;
}

/** The copy of a marker, valid until `until` by the backend's clock. */
interface CopiedMarker extends EncodedKey {
  readonly token: bigint;
  readonly until: number;
}

/**
 * Decoded values, in a cache that the caller provides. An error of that cache counts as a miss,
 * since the backend has the value.
 *
 * Envelopes and markers are kept in tables beside it. The cache does not report its evictions, so
 * each time the tables have doubled they are swept of what it no longer has.
 *
 * The backend's connections hold {@link drop}. So this object must not refer to the backend or the
 * cache, or an unclosed cache could not be garbage-collected.
 */
export class NearCopies<V> {
  readonly envelopes = new Map<Key, CopiedEnvelope>();
  readonly markers = new Map<Key, CopiedMarker>();
  /** The names of the markers of each value that was loaded during an outage and is no copy. */
  readonly unstored = new Map<Key, readonly string[]>();
  /** `undefined` after {@link close}, when another cache may use it. */
  #store: Store<V> | undefined;
  readonly #release: () => void;
  /** The versions of copies. They go by the object, since the store may be late or refuse one. */
  readonly #versions = new WeakMap<object, string>();
  /** The start of the keys of markers. */
  readonly #stem: string;
  /** Whether the store may hold more than {@link unstored} values. */
  #hasCopies = true;
  /** How many rows may be added until the next sweep; `Infinity` while one runs. */
  #room = SPARE_ROWS;

  private constructor(store: NearStore<V>, stem: string, release: () => void) {
    this.#store = store;
    this.#stem = stem;
    this.#release = release;
  }

  /** Returns the copies in a store; `undefined` if it has those of another open cache. */
  static over<V>(store: NearStore<V>, stem: string): NearCopies<V> | undefined {
    const release = reserve(store);
    if (release === undefined) {
      warnOnce(
        'near is in use by another open DistributedCache, so this one keeps no copies; pass each ' +
          'cache its own TTLCache',
      );
      return undefined;
    }
    return new NearCopies(store, stem, release);
  }

  /** Resolves with a value, which may be outdated. */
  get(key: Key): Promise<V | undefined> {
    return attempt(() => this.#store?.get(key));
  }

  /** Keeps the value of an entry for at most `ms` milliseconds. */
  keep(key: Key, value: V, held: UnwrappedEntry, ms: number): void {
    const { created, fresh, tokens } = held;
    this.#hasCopies = true;
    this.#set(key, value, ms);
    if (held.hasEnvelope) {
      const envelope = { value: true, created, fresh, whileRevalidate: 0, ifError: 0, tokens };
      this.#add(this.envelopes, key, envelope, 1 + tokens.size);
    }
  }

  /** Resolves with the copy from {@link keepVersioned}, if it has the version of this entry. */
  async getVersioned(key: Key, { found }: UnwrappedEntry): Promise<V | undefined> {
    const copy = await this.get(key);
    return this.#versions.get(copy as object) === found.version.join() ? copy : undefined;
  }

  /** Keeps the value of an entry with its version, if it is an object. Others are cheap to read. */
  keepVersioned(key: Key, value: V, { found }: UnwrappedEntry, ms: number): void {
    if (isObject(value)) {
      this.#versions.set(value as object, found.version.join());
      this.#hasCopies = true;
      this.#set(key, value, ms);
    }
  }

  /** Keeps the copy of a marker. */
  keepMarker(marker: CopiedMarker): void {
    this.#add(this.markers, marker.key, marker, 1);
  }

  /** Keeps a value that was loaded during an outage. */
  keepUnstored(key: Key, value: V, markers: readonly string[], ms: number): void {
    this.#set(key, value, ms);
    this.#add(this.unstored, key, markers, 1 + markers.length);
  }

  /** Drops the values of an outage: those with one of these markers, or all. */
  dropUnstored(markers?: ReadonlySet<string>): void {
    for (const [key, own] of this.unstored) {
      if (markers === undefined || own.some((name) => markers.has(name))) {
        this.drop(key);
      }
    }
  }

  /** Drops the copy of a key, or all copies. */
  readonly drop = (key?: Key): void => {
    if (key !== undefined) {
      this.envelopes.delete(key);
      this.unstored.delete(key);
      if (!this.markers.delete(key)) {
        void attempt(() => this.#store?.delete(key));
      }
      return;
    }
    this.markers.clear();
    // Each attempt to reconnect drops all copies, which must not end the values of that outage.
    if (this.#hasCopies || this.unstored.size === 0) {
      this.#hasCopies = false;
      this.envelopes.clear();
      this.unstored.clear();
      void attempt(() => this.#store?.clear());
    }
  };

  /** Empties the store, and leaves it to other caches. */
  close(): void {
    this.dropUnstored();
    this.drop();
    this.#store = undefined;
    this.#release();
  }

  #set(key: Key, value: V, ms: number): void {
    const ttl = Math.max(1, Math.min(COPY_MS_MAX, Math.floor(ms)));
    this.envelopes.delete(key);
    this.unstored.delete(key);
    void attempt(() => this.#store?.set(key, value, ttl));
  }

  /** Adds to a table. If that is full, its older half is dropped first. */
  #add<T>(table: Map<Key, T>, key: Key, item: T, rows: number): void {
    table.delete(key);
    if (table.size >= TABLE_MAX) {
      [...table.keys()].slice(0, TABLE_MAX / 2).forEach(this.drop);
    }
    table.set(key, item);
    this.#room -= rows;
    if (this.#room < 0 && this.#store?.has !== undefined) {
      void this.#sweep();
    }
  }

  /** Drops the rows of values that have left the store, and the markers that no copy has. */
  async #sweep(): Promise<void> {
    this.#room = Infinity;
    const dropIfGone = async (key: Key): Promise<void> => {
      if ((await attempt(() => this.#store?.has?.(key))) !== true) {
        this.drop(key);
      }
    };
    await Promise.all([...this.envelopes.keys(), ...this.unstored.keys()].map(dropIfGone));
    const used = new Set<string>();
    let rows = 0;
    for (const { tokens } of this.envelopes.values()) {
      tokens.forEach((_, name) => used.add(name));
      rows += 1 + tokens.size;
    }
    this.unstored.forEach((names) => (rows += 1 + names.length));
    for (const key of this.markers.keys()) {
      if (!used.has(key.slice(this.#stem.length))) {
        this.markers.delete(key);
      }
    }
    this.#room = rows + this.markers.size + SPARE_ROWS;
  }
}

/** A `TTLCache` has this further method; a program's own object may not. */
interface Store<V> extends NearStore<V> {
  has?(key: Key): Promise<boolean>;
}

/** Reserves a store. Returns a function that releases it; `undefined` if it is reserved already. */
function reserve(store: object): (() => void) | undefined {
  const scope = globalThis as { [NEAR_STORES]?: WeakMap<object, Set<string>> };
  scope[NEAR_STORES] ??= new WeakMap<object, Set<string>>();
  const reserved = scope[NEAR_STORES];
  const { of, prefix } = placeOf(store);
  const prefixes = reserved.get(of) ?? new Set<string>();
  if (prefixes.has(prefix)) {
    return undefined;
  }
  reserved.set(of, prefixes.add(prefix));
  return () => prefixes.delete(prefix);
}

/** Returns where a store keeps its entries: each call of `namespace` returns another object. */
function placeOf(store: object): { of: object; prefix: string } {
  try {
    return (store as CacheHooks<ReturnType<typeof placeOf>>)[METRICS]!();
  } catch {
    // It is no `TTLCache`.
    return { of: store, prefix: '' };
  }
}

/** Resolves with the result of `use`, or with `undefined` if it fails. */
async function attempt<T>(use: () => Promise<T> | undefined): Promise<T | undefined> {
  try {
    return await use();
  } catch {
    return undefined;
  }
}
