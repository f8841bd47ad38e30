/**
 * What a cache has to respect when another one has written to its file, as during a deployment.
 *
 * 1. An entry that the file lacks, or has in another state, was removed or changed by the other
 *    cache. It stays in memory, but is not saved again until its key is set.
 * 2. An entry that only the file has is carried over into each new snapshot, until this cache
 *    changes its key or removes it. Otherwise the other cache would take it for removed, by rule 1.
 *
 * A lock is no alternative, because the old and the new process of a deployment overlap.
 */

import { textOf, type ChangeKind, type SavedEntry } from '../../../base/extension.js';
import { isRemoved, noteRemoval } from './removals.js';
import { isAlive, sumOf, writeSnapshot } from './snapshot.js';
import type { Batch } from './target.js';

/** How far the times of one entry may differ between two caches, in milliseconds. */
const TOLERANCE_MS = 10;

/** The differences between a cache and its file that other caches have caused. */
export class OtherWriter {
  /** Whether a carried entry was dropped since the last write began. That needs a new snapshot. */
  hasDropped = false;
  /** The texts of the keys of rule 1. */
  #outdated = new Set<string>();
  /** The entries of rule 2, by the texts of their keys. */
  #carried = new Map<string, SavedEntry>();
  /** This cache's recent removals. Another cache may not know of them, and save those entries. */
  readonly #removals = new Map<string, number>();

  /** Notes that a key is set. Returns whether it had a carried entry. */
  noteSet(text: string): boolean {
    this.#outdated.delete(text);
    return this.#drop(text);
  }

  /**
   * Notes that a key, a prefix or a tag is removed at the time `now`. Returns whether the key had a
   * carried entry. O(carried entries) for a prefix or tag.
   */
  noteRemoval(kind: ChangeKind, text: string, now: number): boolean {
    noteRemoval(this.#removals, kind, text, now + TOLERANCE_MS);
    if (kind === 'delete') {
      return this.#drop(text);
    }
    const removal = new Map([[kind + text, Infinity]]);
    for (const [key, entry] of this.#carried) {
      if (isRemoved(entry, removal)) {
        this.#drop(key);
      }
    }
    return false;
  }

  /** Compares the cache with the entries that its file has now. O(size of the entries). */
  compare(batch: Batch, stored: readonly SavedEntry[]): void {
    const others = new Map(stored.map((entry) => [textOf(entry.path), entry]));
    const carried = new Map<string, SavedEntry>();
    this.#outdated = new Set();
    for (const own of batch.entries()) {
      const text = textOf(own.path);
      const other = others.get(text);
      others.delete(text);
      if (isOutdatedBy(other, own, batch)) {
        this.#outdated.add(text);
        const isNoOlder = other !== undefined && other.createdAt >= own.createdAt - TOLERANCE_MS;
        if (isNoOlder && (contentOf(other) === contentOf(own) || this.#isValid(other))) {
          carried.set(text, other);
        }
      }
    }
    for (const [text, other] of others) {
      // A key with a change but without an entry was removed or evicted here.
      if (batch.unsavedOf(text).length === 0 && this.#isValid(other)) {
        carried.set(text, other);
      }
    }
    this.#carried = carried;
  }

  /** Returns those of the cache's entries and tombstones that may be saved. */
  withoutOutdated(entries: SavedEntry[]): SavedEntry[] {
    const outdated = this.#outdated;
    return outdated.size === 0
      ? entries
      : entries.filter(({ path }) => !outdated.has(textOf(path)));
  }

  /** Returns the carried entries, and forgets those that have expired by `now`. */
  carriedAt(now: number): SavedEntry[] {
    this.#carried = new Map([...this.#carried].filter(([, entry]) => isAlive(entry, now)));
    return [...this.#carried.values()];
  }

  /** Whether this cache has not removed a stored entry. It drops a carried one immediately. */
  #isValid(entry: SavedEntry): boolean {
    const isCarried = this.#carried.get(textOf(entry.path))?.createdAt === entry.createdAt;
    return isCarried || !isRemoved(entry, this.#removals);
  }

  #drop(text: string): boolean {
    const wasCarried = this.#carried.delete(text);
    this.hasDropped ||= wasCarried;
    return wasCarried;
  }
}

/** Whether another cache has removed or changed the entry `own`, given the `stored` one. */
function isOutdatedBy(stored: SavedEntry | undefined, own: SavedEntry, batch: Batch): boolean {
  const changes = batch.unsavedOf(textOf(own.path));
  if (changes.some(({ isSet }) => isSet)) {
    return false;
  }
  if (stored === undefined || contentOf(stored) !== contentOf(own)) {
    return true;
  }
  // A later deadline that this cache has not saved yet is no sign of another writer.
  const endsAt = changes.length === 0 ? own.expiresAt : Math.min(own.expiresAt, batch.now());
  return stored.expiresAt < endsAt - TOLERANCE_MS;
}

/** Returns a checksum of an entry's value and tags. Times cannot tell two quick sets apart. */
function contentOf(entry: SavedEntry): string | undefined {
  const timeless = { ...entry, createdAt: 0, expiresAt: 0, slide: 0 };
  return sumOf(writeSnapshot([timeless], () => undefined));
}
