/**
 * The model of the cached entries and of the changes in a step. It knows no eviction policy.
 *
 * A name is `space + key`, as in events. An entry has the `id` of its value, the end `until` of its
 * TTL, its longer stale `window`, the TTL `slide` that a hit restarts, and `tags`. Its `source` is
 * a `set`, a `load` or a `snapshot`, and `setAt` the time when the step of its write began. Once it
 * was seen in the cache, it also has a `version`.
 */
import { time } from './platform.mjs';

/** The `keyPrefix` of the wrapped functions that also have a `key`. */
export const KEY_PREFIX = 'w/';

export const isFresh = (entry) => entry !== undefined && entry.until > time.now;
export const isAlive = (entry) => entry !== undefined && entry.until + entry.window > time.now;
export const spaceOf = (name) => name.slice(0, name.lastIndexOf(':') + 1);
export const keyOf = (name) => name.slice(name.lastIndexOf(':') + 1);

/** Functions that return a filter of entries. */
export const named = (wanted) => (name) => name === wanted;
export const inSpace = (space) => (name) => name.startsWith(space);
export const tagged = (tag) => (_, entry) => entry.tags.includes(tag);

/** The expected effects of the calls of one step, and their actual results. */
class Effects {
  /**
   * Whether calls overlap, or a callback throws or takes time. Then any of the possible outcomes
   * may be the last, and results are not compared. All other checks still apply. This is a limit of
   * the model, which knows neither the order within a step nor the victims of a policy.
   */
  isMixed = false;
  isRestart = false;
  begun = time.now;
  /** The final entry of each changed name; `undefined` after a removal. */
  certain = new Map();
  /** Every entry that may have been written, as `[name, entry]`. */
  possible = [];
  /** The names that may have either their old entry or a possible one. */
  undecided = new Set();
  /** The removals that were requested, as `[reason, filter]`. */
  removals = [];
  /** The names that were set or deleted. That outdates loads, and copies in other caches. */
  changed = new Set();
  /** The names that `setMany` or a transaction has written together. */
  batch = [];
  /** The calls of `increment`, as `{ name, by, old }`. */
  increments = [];
  /** The calls of `update`, as `{ name, entryAfter }`. */
  updates = [];
  /** The results of reads, as `[name, id]`. */
  reads = [];
  /** The results that differ from the expected ones, as `[kind, details]`. */
  mismatches = [];

  constructor(number) {
    this.number = number;
  }
}

export class Model {
  step = new Effects(0);
  /** The entries after the last step, including expired ones that were not reported yet. */
  held = new Map();
  /** The evicted entries that are still the last write of their key. A store may restore them. */
  evicted = new Map();
  /** How many removals may still be reported for each id. */
  unreported = new Map();
  /** The name and the number of the step in which each id was last loaded or written. */
  origins = new Map();
  /** The `last` version of each name, and an `earlier` one. */
  versions = new Map();
  /** The loaders that have not returned yet. */
  loads = [];
  /** The calls that may load again after an invalidation, as `{ names, isEnded }`. */
  lateCalls = [];
  /** The removals and expirations of earlier steps, as `[time, filter]`. */
  #removed = [];

  constructor(hasKeyPrefix) {
    this.hasKeyPrefix = hasKeyPrefix;
  }

  beginStep() {
    this.step = new Effects(this.step.number + 1);
  }

  /** Returns the entry that a name should have now, which may be stale or expired. */
  current(name) {
    return this.step.certain.has(name) ? this.step.certain.get(name) : this.held.get(name);
  }

  fresh(name) {
    const entry = this.current(name);
    return isFresh(entry) ? entry : undefined;
  }

  /** Returns all entries that a name may have had during this step. */
  candidates(name) {
    const written = this.step.possible.filter(([other]) => other === name);
    return [...written.map(([, entry]) => entry), this.held.get(name)].filter(Boolean);
  }

  mayBeWritten(name) {
    return this.step.possible.some(([other]) => other === name);
  }

  meetsConditions(name, { ifAbsent, ifVersion }) {
    const entry = this.fresh(name);
    return !(ifAbsent && entry) && (ifVersion === undefined || entry?.version === ifVersion);
  }

  /** Returns the names of the results of wrapped functions that a change of `name` removes. */
  resultsOf(name) {
    return this.hasKeyPrefix ? [spaceOf(name) + KEY_PREFIX + keyOf(name)] : [];
  }

  /** Returns what `delete` and `expire` return. */
  hasEntryOrResult(name) {
    return [name, ...this.resultsOf(name)].some((one) => this.fresh(one));
  }

  write(name, entry, isCertain = true) {
    this.step.possible.push([name, entry]);
    this.unreported.set(entry.id, (this.unreported.get(entry.id) ?? 0) + 1);
    this.origins.set(entry.id, { name, number: this.step.number });
    if (isCertain) this.step.certain.set(name, entry);
    if (isCertain && entry.source !== 'load') this.step.changed.add(name);
  }

  /** Changes some fields of an entry, if it is fresh. */
  amend(name, change) {
    const entry = this.fresh(name);
    if (entry) this.step.certain.set(name, { ...entry, ...change });
  }

  /** Notes a read, which restarts a sliding TTL. Returns the id that it should find. */
  read(name) {
    const entry = this.fresh(name);
    if (entry?.slide) this.amend(name, { until: time.now + entry.slide });
    return entry?.id;
  }

  remove(reason, matches) {
    this.step.removals.push([reason, matches]);
    for (const [name, entry] of this.held) {
      if (matches(name, entry)) this.step.certain.set(name, undefined);
    }
    this.outdate(matches);
  }

  delete(name, reason = 'deleted') {
    for (const one of [name, ...this.resultsOf(name)]) this.remove(reason, named(one));
    if (reason === 'deleted') this.step.changed.add(name);
  }

  /** Whether a removal covers an entry, and is from the millisecond of its write or later. */
  isRemovedSinceSet(name, entry) {
    return this.#removed.some(([at, matches]) => at >= entry.setAt && matches(name, entry));
  }

  /** `setOptions`: if a running loader adds a tag, calls of its key may wait for one more load. */
  mayRepeat(name) {
    return this.loads.some((load) => load.name === name && load.addsTags);
  }

  /** Notes that neither a running load nor a store may bring back these entries. */
  outdate(matches) {
    for (const [name, entry] of this.evicted) {
      if (matches(name, entry)) this.evicted.delete(name);
    }
    for (const load of this.loads) load.isOutdated ||= matches(load.name, load);
  }

  /** Adds the effects that depend on all calls of the step. */
  endStep() {
    const { step } = this;
    this.#addUpdates();
    this.#addSums();
    this.#allowSecondLookups();
    for (const [name, { source }] of step.possible) {
      for (const result of source === 'set' ? this.resultsOf(name) : []) {
        if (!step.isMixed && step.changed.has(name)) {
          this.remove('invalidated', named(result));
        } else if (step.isMixed || step.undecided.has(name)) {
          step.removals.push(['invalidated', named(result)]);
          step.undecided.add(result);
        }
      }
    }
    for (const [, matches] of step.isRestart ? [] : step.removals) {
      this.#removed.push([time.now, matches]);
    }
    for (const load of this.loads) {
      load.mayBeDropped ||= step.isMixed || step.undecided.has(load.name);
    }
  }

  /** `setOptions`: a late call "counts as two lookups". The second may restart a sliding TTL. */
  #allowSecondLookups() {
    for (const name of this.lateCalls.flatMap(({ names }) => names)) {
      if (this.fresh(name)?.slide) this.amend(name, { hasUnknownTtl: true });
    }
    this.lateCalls = this.lateCalls.filter(({ isEnded }) => !isEnded);
  }

  /** Beside other calls, `update` may have kept the tags of any entry of its key, or of none. */
  #addUpdates() {
    for (const { name, entryAfter } of this.step.isMixed ? this.step.updates : []) {
      const entries = [undefined, ...this.candidates(name)].map(entryAfter);
      this.step.possible.push(...entries.map((entry) => [name, entry]));
    }
  }

  /** `increment` may have added to any value that its key had before. */
  #addSums() {
    const { increments } = this.step;
    for (const [at, { name, by, old }] of increments.entries()) {
      const isEarlier = ({ id }) => increments.slice(at).every((later) => later.by !== id);
      for (const entry of this.candidates(name).filter(isEarlier)) {
        const sum = { ...entry, id: entry.id + by, source: 'set', version: undefined };
        this.write(name, sum, entry === old);
      }
    }
  }
}
