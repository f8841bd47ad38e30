/** The order of use, for applications that iterate. */

/** The fields of a place (a log record): its slot, its neighbours, and the entry's next place. */
const SLOT = 0;
const OLDER = 1;
const NEWER = 2;
const MOVED = 3;
const FIELDS = 4;
/** In `MOVED`: the entry was removed. 0: it is still here. */
const REMOVED = -1;

/**
 * The slots of a cache in the order of their use, so that an iteration costs only its steps.
 *
 * A hit normally writes only a stamp, so iteration needs a sort. This class keeps the sorted order
 * current: each use appends a place to a log, and the current places form a doubly linked ring
 * through place 0. Old places stay, so an iteration sees the order at its start without a copy. The
 * log fits about one use per entry. When it is full, the next iteration sorts again.
 */
export class Order {
  readonly #log: Int32Array;
  /** The current place of each slot. */
  readonly #places: Int32Array;
  readonly #pairs: readonly unknown[];
  /** The pairs at the time of {@link close}. */
  #lastPairs: readonly unknown[] | undefined;
  #end = FIELDS;
  /** How many entries have gone to a new place. */
  #moves = 0;

  /** `sorted` has the used slots of `pairs`, the least recently used first. */
  constructor(sorted: readonly number[], pairs: readonly unknown[]) {
    const room = pairs.length + 32;
    this.#log = new Int32Array(FIELDS * room);
    this.#places = new Int32Array(pairs.length / 2 + room);
    this.#pairs = pairs;
    for (const slot of sorted) {
      this.append(slot);
    }
  }

  /** Makes a new or used entry the newest. Returns whether the log has room for another. */
  append(slot: number): boolean {
    const log = this.#log;
    const place = this.#end;
    this.remove(slot, place);
    const newest = log[OLDER]!;
    log[place + SLOT] = slot;
    log[place + OLDER] = newest;
    log[newest + NEWER] = place;
    log[OLDER] = place;
    this.#places[slot] = place;
    this.#end += FIELDS;
    return this.#end < log.length;
  }

  /** Takes the entry in `slot` out of the ring, if it is there. */
  remove(slot: number, to = REMOVED): void {
    const log = this.#log;
    const place = this.#places[slot]!;
    if (place !== 0) {
      log[log[place + OLDER]! + NEWER] = log[place + NEWER]!;
      log[log[place + NEWER]! + OLDER] = log[place + OLDER]!;
      log[place + MOVED] = to;
      this.#places[slot] = 0;
      if (to !== REMOVED) this.#moves++;
    }
  }

  /** Ends the updates. Open iterations then find removed entries by their keys. */
  close(): void {
    this.#lastPairs = this.#pairs.slice();
  }

  /**
   * Returns a function that returns the slots in their present order, and then `undefined`. Entries
   * that are used or added meanwhile do not come again, and removed ones are left out.
   */
  walk(isNewestFirst: boolean): () => number | undefined {
    const log = this.#log;
    const end = this.#end;
    const link = isNewestFirst ? OLDER : NEWER;
    const step = isNewestFirst ? -FIELDS : FIELDS;
    let moves = this.#moves;
    let place = 0;
    return () => {
      do {
        // The links skip entries that have moved. If such an entry may still be ahead of this
        // iteration, scan the log instead of following the links.
        if (log[place + MOVED]! >= end) moves++;
        place = moves === this.#moves ? log[place + link]! : place + step;
        if (place <= 0 || place >= end) {
          return undefined;
        }
      } while (!this.#isDue(place, end));
      return log[place + SLOT];
    };
  }

  /** Whether an entry was in `place` when the log ended at `end`, and is still held. */
  #isDue(place: number, end: number): boolean {
    const log = this.#log;
    let moved = log[place + MOVED]!;
    while (moved >= end) {
      moved = log[moved + MOVED]!;
    }
    const at = 2 * log[place + SLOT]!;
    const last = this.#lastPairs;
    const pairs = this.#pairs;
    return (
      moved === 0 && (!last || (pairs[at + 1] !== undefined && Object.is(last[at], pairs[at])))
    );
  }
}
