/** The local copies that answer reads of consistency `one`. The backend tracks which are valid. */

import type { Freshness } from '../../base/load-rules.js';
import type { Key } from '../../base/types.js';
import type { NearStore } from '../links/types.js';
import type { EncodedKey } from './backend.js';
import type { Held, Tokens } from './envelope.js';

/** The longest time for which a copy is used without asking, in milliseconds. */
export const COPY_MS_MAX = 60_000;
/** The most entries of each table beside the caller's cache, which does not report evictions. */
const TABLE_MAX = 50_000;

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
 * since the backend has the value. Envelopes and markers are kept beside it.
 *
 * The backend's connections hold {@link drop}. So this object must not refer to the backend or the
 * cache, or an unclosed cache could not be garbage-collected.
 */
export class NearCopies<V> {
  readonly envelopes = new Map<Key, CopiedEnvelope>();
  readonly markers = new Map<Key, CopiedMarker>();
  /** The names of the markers of each value that was loaded during an outage and is no copy. */
  readonly unstored = new Map<Key, readonly string[]>();
  readonly #store: NearStore<V>;
  /** Whether the store may hold more than {@link unstored} values. */
  #hasCopies = true;

  constructor(store: NearStore<V>) {
    this.#store = store;
  }

  /** Resolves with a value, which may be outdated. */
  get(key: Key): Promise<V | undefined> {
    return attempt(() => this.#store.get(key));
  }

  /** Keeps the value of an entry for at most `ms` milliseconds. */
  keep(key: Key, value: V, held: Held, ms: number): void {
    const { created, fresh, tokens } = held;
    this.#hasCopies = true;
    this.#set(key, value, ms);
    if (held.hasEnvelope) {
      const envelope = { value: true, created, fresh, whileRevalidate: 0, ifError: 0, tokens };
      this.#add(this.envelopes, key, envelope);
    }
  }

  /** Keeps the copy of a marker. */
  keepMarker(marker: CopiedMarker): void {
    this.#add(this.markers, marker.key, marker);
  }

  /** Keeps a value that was loaded during an outage. */
  keepUnstored(key: Key, value: V, markers: readonly string[], ms: number): void {
    this.#set(key, value, ms);
    this.#add(this.unstored, key, markers);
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
        void attempt(() => this.#store.delete(key));
      }
      return;
    }
    this.markers.clear();
    // Each attempt to reconnect drops all copies, which must not end the values of that outage.
    if (this.#hasCopies || this.unstored.size === 0) {
      this.#hasCopies = false;
      this.envelopes.clear();
      this.unstored.clear();
      void attempt(() => this.#store.clear());
    }
  };

  #set(key: Key, value: V, ms: number): void {
    const ttl = Math.max(1, Math.min(COPY_MS_MAX, Math.floor(ms)));
    this.envelopes.delete(key);
    this.unstored.delete(key);
    void attempt(() => this.#store.set(key, value, ttl));
  }

  /** Adds to a table. If that is full, its older half is dropped first. */
  #add<T>(table: Map<Key, T>, key: Key, item: T): void {
    table.delete(key);
    if (table.size >= TABLE_MAX) {
      [...table.keys()].slice(0, TABLE_MAX / 2).forEach(this.drop);
    }
    table.set(key, item);
  }
}

/** Resolves with the result of `use`, or with `undefined` if it fails. */
async function attempt<T>(use: () => Promise<T>): Promise<T | undefined> {
  try {
    return await use();
  } catch {
    return undefined;
  }
}
