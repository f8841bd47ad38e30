/**
 * The parts in which caches store their writes under one name, and how readers join them.
 *
 * Every version of the package joins by the same rule. Of each key it takes the entry with the
 * highest `createdAt`, of equal ones that of the later part, unless another part records a removal
 * at that time or later. So `createdAt` in a part is a version. It is the time of the `set`, or is
 * raised above earlier writes if the clock has stood still or gone back.
 */

import { textOf, type SavedEntry } from '../../../base/extension.js';
import { isForeign } from '../../../base/format.js';
import { isAlive, isTombstone, tombstone } from './entries.js';
import { isRemoved, joinRemovals, recentRemovals, removedAt, type Removals } from './removals.js';
import { readSnapshot, writeSnapshot } from './snapshot.js';
import type { Batch } from './target.js';

/**
 * One write, or several that were merged. `times` has the time of the `set` of each key whose
 * version differs from it. `updates` has the keys whose entries only got another deadline: they
 * count only if their version is still stored. Older versions of the package ignore both.
 */
export type Part = readonly [
  snapshot: Uint8Array,
  removals: Removals,
  times?: ReadonlyMap<string, number>,
  updates?: ReadonlySet<string>,
];

/** The newest entry of a key, or its tombstone. */
interface Newest {
  readonly entry: SavedEntry;
  /** The time of its `set`, if that differs from its version. */
  readonly time: number | undefined;
  /** The first part that has this version. Its removals came before the entry. */
  readonly origin: Part;
  /** Whether it is an update of an entry that is not in the parts that were joined. */
  readonly isUpdate: boolean;
}

/** Makes the parts of one cache, with versions that order them after all that it has seen. */
export class PartVersions {
  /** At least every version, and more than the time of every removal, read or written here. */
  #floor = 0;
  /** The versions of held entries that differ from the time of their `set`. */
  readonly #raised = new Map<string, number>();

  /** Calls `load` with the entries of all parts, and `refuse` for each damaged part. */
  read(
    parts: readonly Part[],
    load: (entries: SavedEntry[]) => boolean,
    refuse: (cause: unknown) => void,
  ): void {
    const entries: SavedEntry[] = [];
    const raised = new Map<string, number>();
    for (const [text, { entry, time, isUpdate }] of join(parts, false, refuse)) {
      this.#floor = Math.max(this.#floor, entry.createdAt);
      if (isUpdate) {
        continue;
      }
      entries.push(time === undefined ? entry : { ...entry, createdAt: time });
      if (time !== undefined) {
        raised.set(text, entry.createdAt);
      }
    }
    for (const [, removals] of parts) {
      removals.forEach((at) => (this.#floor = Math.max(this.#floor, after(at))));
    }
    if (load(entries)) {
      raised.forEach((version, text) => this.#raised.set(text, version));
    }
  }

  /** Returns the part for a write, a bound of its versions, and what to call when it is stored. */
  make(batch: Batch): [part: Part, highest: number, onStored: () => void] {
    const { keys, remoteRemovals, removals: own } = batch.changes;
    const floor = this.#floor;
    const raisedOwn = new Map([...own].map(([name, at]) => [name, Math.max(at, floor)]));
    const removals = joinRemovals([raisedOwn, remoteRemovals]);
    const times = new Map<string, number>();
    const raised = new Map<string, number>();
    const updates = new Set<string>();
    let highest = floor;
    removals.forEach((at) => (highest = Math.max(highest, after(at))));
    const entries = batch.changed().map((entry) => {
      const text = textOf(entry.path);
      // Only a `set` makes a new version: a new deadline must not undo another tab's removal.
      const { isSet } = keys.get(text)!;
      const version = isSet
        ? Math.max(
            entry.createdAt,
            floor,
            isTombstone(entry) ? 0 : after(removedAt(entry, removals)),
          )
        : (this.#raised.get(text) ?? entry.createdAt);
      highest = Math.max(highest, version);
      if (!isSet && !isTombstone(entry)) {
        updates.add(text);
      }
      if (version !== entry.createdAt && !isTombstone(entry)) {
        times.set(text, entry.createdAt);
        raised.set(text, version);
      }
      return { ...entry, createdAt: version };
    });
    const onStored = (): void => {
      this.#floor = Math.max(this.#floor, highest);
      if (own.has('clear')) {
        this.#raised.clear();
      }
      keys.forEach((_, text) => this.#raised.delete(text));
      raised.forEach((version, text) => this.#raised.set(text, version));
    };
    return [[batch.encode(entries), removals, times, updates], highest, onStored];
  }
}

/**
 * Returns one part that readers join as they would join `parts`. If these are all parts, give
 * `now`: then tombstones, expired entries and old removals are left out. With `isChecked` values
 * are decoded, so that the entries of a part with a damaged one are left out.
 */
export function mergeParts(parts: readonly Part[], now?: number, isChecked = false): Part {
  const entries: SavedEntry[] = [];
  const times = new Map<string, number>();
  const updates = new Set<string>();
  for (const [text, { entry, time, isUpdate }] of join(parts, !isChecked, () => undefined)) {
    if (now === undefined || (isAlive(entry, now) && !isUpdate)) {
      entries.push(entry);
      if (isUpdate) {
        updates.add(text);
      }
      if (time !== undefined) {
        times.set(text, time);
      }
    }
  }
  const removals = joinRemovals(parts.map(([, own]) => own));
  const kept = now === undefined ? removals : recentRemovals(removals);
  return [writeSnapshot(entries), kept, times, updates];
}

/**
 * Returns the newest entry of each key in the order of the writes, and a tombstone if it was
 * removed. Calls `refuse` with the error of each damaged part. Throws if a part has a newer version
 * or another format, because it may record removals.
 */
function join(
  parts: readonly Part[],
  isCopied: boolean,
  refuse: (cause: unknown) => void,
): Map<string, Newest> {
  const newest = new Map<string, Newest>();
  const others = new Map(
    parts.map((part) => [
      part,
      joinRemovals(parts.flatMap((one) => (one === part ? [] : [one[1]]))),
    ]),
  );
  for (const part of parts) {
    try {
      for (const entry of readSnapshot(part[0], isCopied)) {
        const text = textOf(entry.path);
        const { path, createdAt } = entry;
        const known = newest.get(text);
        if (known === undefined || known.entry.createdAt <= createdAt) {
          const isSame = known?.entry.createdAt === createdAt;
          const origin = isSame && !isTombstone(known.entry) ? known.origin : part;
          const isUpdate = part[3]?.has(text) === true && (!isSame || known.isUpdate);
          newest.delete(text);
          newest.set(
            text,
            isRemoved(entry, others.get(origin)!)
              ? { entry: tombstone(path, createdAt), time: undefined, origin, isUpdate }
              : { entry, time: part[2]?.get(text), origin, isUpdate },
          );
        }
      }
    } catch (cause) {
      if (isForeign(cause)) {
        throw cause;
      }
      refuse(cause);
    }
  }
  return newest;
}

/** Returns a time about a microsecond later. */
export function after(time: number): number {
  return Math.max(time + 2 ** -10, time * (1 + Number.EPSILON));
}
