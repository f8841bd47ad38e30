/**
 * The consistency model of tabs with `persist` and `channel`, for the random walk in walk.mjs. Each
 * value is written once, so its id tells when its `set` or its load began. Time is the number of
 * the step: calls in one step have no order.
 *
 * 1. No tab and no visit sees a value from before a removal that covers it, or from before a
 *    flushed `set` of its key.
 * 2. After any other `set`, the pages that were running see no older value. A page that starts
 *    later may, since "writes are saved after a `delay`" (docs/caching/persistence.md, as below).
 * 3. No value from before an `expire` of its key is fresh.
 * 4. A flushed value stays in the store until a call concerns it.
 */

export const CACHES = [0, 1, 2, 3];
export const KEYS = ['a', 'b', 'c', 'n/a', 'n/b'];
export const TAGS = ['t', 'u'];

/** Whether a call covers a value, for each kind of removal. */
const COVERS = {
  delete: (call, value) => value.key === call.key,
  invalidateTags: (call, value) => value.tags.includes(call.tag),
  clear: () => true,
  clearNamespace: (_, value) => value.key.startsWith('n/'),
};

const slotOf = ({ at, key }) => `${at} ${key}`;

export class Model {
  /** The values by id. */
  #values = new Map();
  /** The value that the store must have, by cache and key. */
  #flushed = new Map();
  /** How many entries were checked, and how many of them had to be there. */
  counts = { seen: 0, required: 0 };

  /** Adds the value of a `set` or a load that begins in `step`, and returns its id. */
  addValue({ at, key, tags }, step) {
    const id = `v${this.#values.size}`;
    this.#values.set(id, { id, at, key, tags, step, endStep: step });
    return id;
  }

  /** Records a call that has resolved. `isRace`: another tab has made a call in this step. */
  note(call, result, { step, isRace = false }) {
    const isSure = call.isFlushed === true && !isRace;
    if (call.kind in COVERS) {
      this.#noteRemoval(call, step, step - 1);
    } else if (call.kind === 'expire') {
      this.#flushed.delete(slotOf(call));
      for (const value of this.#before(call, step)) {
        value.expiredIn = step;
      }
    } else if (call.kind === 'set') {
      for (const value of this.#before(call, step)) {
        value.replacedIn = step;
        if (isSure) value.removedBy ??= `the flushed set in step ${step}`;
      }
      this.#noteStored(this.#values.get(call.id), isSure);
    } else if (call.kind === 'endLoads') {
      for (const { id, isStored } of result) {
        const value = this.#values.get(id);
        value.endStep = step;
        if (isStored || isRace) this.#noteStored(value, isSure && this.#isAlone(value));
      }
    }
  }

  /**
   * Records a removal whose message arrived after the `set` of this step, and so removed its value.
   * The manual says: "The same entries are removed" when the message arrives.
   */
  noteLateMessage(call, step) {
    // A `delete` or an `expire` that is older than the last `set` of its key is ignored.
    if (call.kind in COVERS && call.kind !== 'delete') this.#noteRemoval(call, step, step);
  }

  /** Returns the faults in the entries of a page that has started or returned in `startStep`. */
  checkPage(entries, startStep) {
    this.counts.seen += entries.length;
    return entries.flatMap(({ id, state }) => {
      const value = this.#values.get(id);
      const fault = faultOf(value, state, startStep);
      return fault === undefined ? [] : { value, fault };
    });
  }

  /** Returns the faults in the entries of the store. */
  checkStore(entries) {
    this.counts.required += this.#flushed.size;
    const ids = new Set(entries.map(({ id }) => id));
    const lost = [...this.#flushed.values()].filter(({ id }) => !ids.has(id));
    const faults = lost.map((value) => ({ value, fault: 'a flushed value is lost' }));
    return [...this.checkPage(entries, Infinity), ...faults];
  }

  #noteRemoval(call, step, lastCoveredStep) {
    for (const value of this.#values.values()) {
      if (value.at !== call.at || !COVERS[call.kind](call, value)) continue;
      if (value.step <= lastCoveredStep) value.removedBy ??= `${call.kind} in step ${step}`;
      if (this.#flushed.get(slotOf(value)) === value) this.#flushed.delete(slotOf(value));
    }
  }

  #noteStored(value, isRequired) {
    if (isRequired) this.#flushed.set(slotOf(value), value);
    else this.#flushed.delete(slotOf(value));
  }

  #ofSlot(one) {
    return [...this.#values.values()].filter((value) => slotOf(value) === slotOf(one));
  }

  #before(call, step) {
    return this.#ofSlot(call).filter((value) => value.step < step);
  }

  /**
   * Whether no other value of the key overlaps a load. Otherwise either may be the stored one:
   * loading.md stores no value if "the key was written, deleted or invalidated during the load".
   */
  #isAlone(load) {
    return this.#ofSlot(load).every((value) => value === load || value.endStep < load.step);
  }
}

function faultOf(value, state, startStep) {
  if (value.removedBy !== undefined) return `a removed value is seen after ${value.removedBy}`;
  if (value.replacedIn > startStep)
    return `a replaced value is seen after step ${value.replacedIn}`;
  if (value.expiredIn !== undefined && state === 'fresh') {
    return `a value is fresh after the expire in step ${value.expiredIn}`;
  }
  return undefined;
}
