/**
 * Recent removals, so that copies elsewhere do not bring back removed entries: in the snapshot of
 * another tab, or in a new cache that has loaded one.
 */

import type { ChangeKind, SavedEntry } from '../../base/extension.js';
import { textOf } from '../../base/path-text.js';

/**
 * The time of the last removal of each key, prefix or tag, in milliseconds since the epoch. The
 * names are the kind and the text of the change.
 */
export type Removals = ReadonlyMap<string, number>;

/**
 * At least so many removals are remembered, at most twice as many. Older entries count as removed.
 */
const REMOVALS_MIN = 10_000;

/**
 * Records a removal. Old ones are deleted in batches, because finding the first item of a `Map` is
 * slow after many deletions. Amortised O(1).
 */
export function noteRemoval(
  removals: Map<string, number>,
  kind: ChangeKind,
  text: string,
  at: number,
): void {
  const move = (name: string, time: number): void => {
    const last = Math.max(time, removals.get(name) ?? 0);
    removals.delete(name);
    removals.set(name, last);
  };
  move(kind + text, at);
  if (removals.size > 2 * REMOVALS_MIN) {
    let last = 0;
    for (const [name, time] of [...removals].slice(0, -REMOVALS_MIN)) {
      removals.delete(name);
      last = Math.max(last, time);
    }
    // Any older entry may have been removed.
    move('clear', last);
  }
}

/** Whether an entry was removed after its `set`, by its key, its namespace or a tag. */
export function isRemoved({ path, tags, createdAt }: SavedEntry, removals: Removals): boolean {
  const isGone = (kind: ChangeKind, text: string): boolean =>
    removals.get(kind + text)! >= createdAt;
  return (
    removals.size !== 0 &&
    (isGone('clear', '') ||
      isGone('clear', textOf([...path.slice(0, -1), ''])) ||
      isGone('delete', textOf(path)) ||
      tags.some((tag) => isGone('tag', tag)))
  );
}
