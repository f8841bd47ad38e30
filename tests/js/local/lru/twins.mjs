/**
 * Runs each operation on both our `LRUCache` and lru-cache, and then compares all observable state.
 */
import assert from 'node:assert/strict';

import { LRUCache as Original } from 'lru-cache';
import sinon from 'sinon';

import { load } from '../../../lib/package.mjs';

const { LRUCache } = await load('tidecache/lru');

/** The fake timers for `ttlAutopurge` and `staleFetchTimeout`. They also drive every clock. */
export const timers = sinon.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });

/** Keys of every type, some of which a faulty index would confuse. */
export const KEYS = [
  ...['', 'a', 'b', '1', '__proto__', 'constructor', '\ud800', 'null'],
  ...[0, 1, 1.5, NaN, -1, 2n, 1n, true, false, null, undefined],
  ...[Symbol('a'), Symbol.iterator, {}, [], () => 1, new Map(), Object.freeze({ a: 1 })],
];

/** The position of each method's options among its arguments after the first. */
const OPTIONS_AT = { set: 1, get: 0, has: 0, peek: 0, find: 0, memo: 0 };

/** Returns what a call of `cache` has written into `status`, in a form that can be compared. */
export function statusOf(cache, status = {}) {
  const { ttl, start, now, remainingTTL, ...rest } = status;
  const times = start ? { ttl, start, now, remainingTTL } : {};
  return { ...rest, ...times, cache: rest.cache === cache, fetchError: String(rest.fetchError) };
}

/** Returns the arguments that a method such as `forEach` passes to its callback. */
function visitsOf(cache, name) {
  const visits = [];
  cache[name](function (value, key, self) {
    return visits.push([value, key, self === cache, this === cache]);
  });
  return visits;
}

/** Returns the sizes of a cache, and the results of all its iteration methods in order. */
function seenOf(cache) {
  return {
    size: cache.size,
    calculatedSize: cache.calculatedSize,
    entries: [...cache.entries()],
    rentries: [...cache.rentries()],
    keys: [...cache.keys()],
    rkeys: [...cache.rkeys()],
    values: [...cache.values()],
    rvalues: [...cache.rvalues()],
    itself: [...cache],
    forEach: visitsOf(cache, 'forEach'),
    rforEach: visitsOf(cache, 'rforEach'),
    dump: cache.dump().map(withTimes),
  };
}

/**
 * Drops `start` from an entry without a TTL, since lru-cache only sometimes has a number for it.
 */
function withTimes([key, { ttl, start, ...rest }]) {
  return [key, ttl ? { ...rest, ttl, start } : rest];
}

/** Our cache and an lru-cache that share one clock, which begins at `start`. */
export class Twins {
  constructor({ start = 1_000, ...options }) {
    timers.reset();
    // Both caches use `Date.now` only for `dump`.
    Date.now = () => 500_000 + start + timers.now;
    this.told = [[], []];
    const perf = { now: () => start + timers.now };
    [this.ours, this.theirs] = [LRUCache, Original].map((Class, at) => {
      const note = (name) =>
        function (...told) {
          log.push([name, ...told, this === cache]);
        };
      const log = this.told[at];
      const { isTold = true, isCopy = false, ...rest } = options;
      let cache = new Class({
        ttlResolution: 0,
        perf,
        ...rest,
        ...(isTold && {
          dispose: note('dispose'),
          disposeAfter: note('after'),
          onInsert: note('insert'),
        }),
      });
      if (isCopy) cache = new Class(cache);
      return cache;
    });
  }

  /** Lets time pass. */
  advance(ms) {
    timers.tick(ms);
  }

  /** Calls a method on both caches, and compares the outcomes. */
  apply(name, ...words) {
    const came = [this.ours, this.theirs].map((cache) => {
      // lru-cache mutates the options, so each cache gets a copy.
      const [first, ...rest] = words;
      const own = rest.map((word, at) => (at === OPTIONS_AT[name] ? { ...word } : word));
      const options = own[OPTIONS_AT[name]];
      if (options?.status) options.status = {};
      try {
        const answer = cache[name](...(words.length === 0 ? [] : [first, ...own]));
        const status = statusOf(cache, options?.status);
        return { answer: answer === cache ? 'itself' : answer, status };
      } catch (error) {
        return { error: error.constructor };
      }
    });
    assert.deepEqual(came[0], came[1], name);
  }

  /** Compares all observable state of the two caches. */
  compare() {
    const [ours, theirs] = [this.ours, this.theirs].map(seenOf);
    assert.deepEqual(ours, theirs);
    // docs/from-lru-cache.md: "Callbacks run after the operation, not in the middle of it."
    const sorted = this.told.map((told) => [
      ...told.filter(([name]) => name === 'dispose'),
      ...told.filter(([name]) => name === 'after'),
      ...told.filter(([name]) => name === 'insert'),
    ]);
    assert.deepEqual(sorted[0], sorted[1]);
    this.told.forEach((told) => void (told.length = 0));
  }
}
