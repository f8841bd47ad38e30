/**
 * Differential test of `tidecache/lru` against lru-cache: both get the same random operations, and
 * all observable state is compared after each.
 *
 * A failure prints its seed. `SEED=7 node --test tests/js/local/lru/model.long.test.mjs` runs only
 * that seed.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import * as fc from 'fast-check';

import { load } from '../../../lib/package.mjs';
import { amount, longer } from '../../../lib/random.mjs';
import { KEYS, Twins } from './twins.mjs';

const { SEED = 1 } = process.env;
const SEEDED = { seed: Number(SEED) };

const flag = fc.boolean();
const key = fc.constantFrom(...KEYS);
/** A value that changes its size while it is held. */
const growing = [];
const value = fc.constantFrom(0, 1, '', 'x', null, false, 'long text', growing, undefined);
const ttl = fc.constantFrom(0, 1, 5, 20, 100, Infinity, null, false);
const some = (fields) => fc.record(fields, { requiredKeys: [], noNullPrototype: true });

/** Generates the options of a cache. `max` is small, so that evictions are frequent. */
const plain = some({
  start: fc.constantFrom(0, 1_000),
  ttl: fc.constantFrom(0, 1, 10, 50),
  ttlAutopurge: flag,
  updateAgeOnGet: flag,
  updateAgeOnHas: flag,
  allowStale: flag,
  noDeleteOnStaleGet: flag,
  noUpdateTTL: flag,
  noDisposeOnSet: flag,
  isTold: flag,
  isCopy: flag,
  memoMethod: fc.constant((_, stale, { context }) => context ?? stale ?? 'new'),
});
const byCount = fc.tuple(plain, fc.integer({ min: 1, max: 9 })).map(([rest, max]) => ({
  ...rest,
  max,
}));
const sizeOf = (held) => (held?.length ?? 0) + 1;
const bySize = fc
  .tuple(
    plain,
    fc.integer({ min: 1, max: 25 }),
    some({ max: fc.integer({ min: 1, max: 9 }) }),
    flag,
  )
  .map(([rest, maxSize, more, isSmall]) => ({
    ...rest,
    ...more,
    maxSize,
    sizeCalculation: sizeOf,
    ...(isSmall && { maxEntrySize: Math.min(5, maxSize) }),
  }));

const status = fc.constant(true);
const reading = { allowStale: flag, updateAgeOnGet: flag, noDeleteOnStaleGet: flag, status };
const get = some(reading);
const memo = some({ ...reading, ttl, forceRefresh: flag, context: fc.constant('x') });
const FLAGS = ['allowStale', 'updateAgeOnGet', 'noUpdateTTL', 'noDisposeOnSet', 'ttlAutopurge'];
const start = fc.oneof(fc.constant(0), fc.integer({ min: 900, max: 1_200 }));
const put = some({ ttl, start, noUpdateTTL: flag, noDisposeOnSet: flag, status });
const call = (name, ...words) => fc.tuple(fc.constant(name), ...words);
const operations = (setOptions) =>
  fc.oneof(
    { weight: 8, arbitrary: call('set', key, value, setOptions) },
    { weight: 8, arbitrary: call('get', key, get) },
    { weight: 2, arbitrary: call('has', key, some({ updateAgeOnHas: flag, status })) },
    { weight: 2, arbitrary: call('peek', key, some({ allowStale: flag, status })) },
    { weight: 2, arbitrary: call('memo', key, memo) },
    { weight: 2, arbitrary: call('delete', key) },
    { weight: 1, arbitrary: call('assign', fc.constantFrom(...FLAGS), flag) },
    { weight: 1, arbitrary: call('pop') },
    { weight: 1, arbitrary: call('purgeStale') },
    { weight: 1, arbitrary: call('getRemainingTTL', key) },
    { weight: 1, arbitrary: call('info', key) },
    { weight: 2, arbitrary: call('grow', fc.integer({ min: 0, max: 9 })) },
    {
      weight: 1,
      arbitrary: call(
        'find',
        fc.constantFrom((held) => held === 'x'),
        get,
      ),
    },
    { weight: 4, arbitrary: call('advance', fc.integer({ min: 0, max: 30 })) },
    { weight: 1, arbitrary: fc.constantFrom(['clear'], ['reload']) },
  );

/** Runs `script` on both caches. */
function run(options, script) {
  const twins = new Twins(options);
  growing.length = 0;
  let left = 0;
  for (const [name, ...words] of script) {
    if (name === 'advance') {
      twins.advance(...words);
    } else if (name === 'assign') {
      twins.ours[words[0]] = twins.theirs[words[0]] = words[1];
    } else if (name === 'grow') {
      growing.length = words[0];
    } else if (name === 'reload') {
      // Each cache loads the dump of the other.
      const [ours, theirs] = [twins.ours.dump(), twins.theirs.dump()];
      twins.ours.load(theirs);
      twins.theirs.load(ours);
    } else {
      twins.apply(name, ...words);
    }
    left += twins.told[0].filter(([what]) => what === 'dispose').length;
    twins.compare();
  }
  return left;
}

/** Checks `runs` random scripts, and asserts that enough entries left the cache. */
async function check(runs, options, setOptions) {
  let left = 0;
  const scripts = fc.array(operations(setOptions), { minLength: 30, maxLength: 120, size: 'max' });
  await fc.assert(
    fc.property(options, scripts, (chosen, script) => void (left += run(chosen, script))),
    { numRuns: runs, includeErrorInReport: true, ...SEEDED },
  );
  assert.ok(left > runs, `only ${left} have left`);
}

test('a cache with max matches lru-cache', () => check(amount(50, longer(150, 500)), byCount, put));

test('a cache with maxSize matches lru-cache', () =>
  check(
    amount(50, longer(150, 500)),
    bySize,
    some({ ttl, size: fc.constantFrom(1, 3, 0, -1, 1.5, 30), noUpdateTTL: flag, status }),
  ));

test('a cache that is large enough for its own hash table matches lru-cache', () => {
  const twins = new Twins({ max: 5_000, ttl: 1_000 });
  let state = Number(SEED);
  const below = (limit) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return (state >>> 8) % limit;
  };
  for (let step = 0; step < 60_000; step++) {
    const number = below(9_000);
    const one = number % 7 === 0 ? number : `key ${number}`;
    const name = ['set', 'get', 'get', 'has', 'delete'][below(below(4) + 2)];
    twins.apply(name, one, ...(name === 'set' ? [step] : []));
    if (step % 20 === 0) twins.advance(1);
    if (step % 6_000 === 5_999) twins.compare();
  }
  assert.ok(twins.ours.size > 4_900);
});

test('JSON.stringify gives the same output as for lru-cache, without the clock', () => {
  const { ours, theirs } = new Twins({ max: 2, ttl: 5 });
  const [written, expected] = [ours, theirs].map((cache) => JSON.parse(JSON.stringify(cache)));
  assert.deepEqual(written, { max: 2, maxSize: 0, evictionPolicy: 'lru', ...expected });
});

test('the class has every member of lru-cache', () => {
  const { ours, theirs } = new Twins({ max: 2 });
  const namesOf = (cache) =>
    [cache, cache.constructor.prototype].flatMap((owner) => Reflect.ownKeys(owner));
  const missing = [
    ...namesOf(theirs).filter((name) => typeof ours[name] !== typeof theirs[name]),
    ...Reflect.ownKeys(theirs.constructor).filter((name) => !(name in ours.constructor)),
  ];
  assert.deepEqual(missing, []);
});

test('methods call the same methods of a subclass as those of lru-cache', () => {
  const { ours, theirs } = new Twins({ max: 2 });
  const callsOf = ({ constructor: Base }) => {
    const calls = [];
    class Watched extends Base {}
    for (const name of ['get', 'set', 'delete', 'clear', 'entries', 'rentries']) {
      Watched.prototype[name] = function (...words) {
        calls.push(name);
        return Base.prototype[name].apply(this, words);
      };
    }
    const cache = new Watched({ max: 2, memoMethod: () => 1 });
    cache.memo('a');
    cache.load(cache.dump());
    cache.find(() => true);
    void [...cache, ...cache.keys(), ...cache.rvalues(), cache.fetch('a')];
    cache.set('a', undefined);
    return calls;
  };
  assert.deepEqual(callsOf(ours), callsOf(theirs));
});

test('a falsy option counts as absent, as in lru-cache up to 11.6.2', async () => {
  const { LRUCache } = await load('tidecache/lru');
  for (const none of [null, false, undefined, 0]) {
    const names = ['ttl', 'maxEntrySize', 'sizeCalculation', 'staleFetchTimeout'];
    const options = Object.fromEntries(names.map((name) => [name, none]));
    const cache = new LRUCache({ max: 2, ...options }).set('a', 1);
    assert.deepEqual([cache.ttl, cache.maxEntrySize], [0, 0]);
    assert.deepEqual([cache.get('a'), cache.getRemainingTTL('a')], [1, Infinity]);
  }
});

test('the constructor throws for the same invalid options as lru-cache', () => {
  const bad = [
    ...[{}, { max: -1 }, { max: 1.5 }, { max: '5' }, { max: 5, ttl: -1 }, { maxSize: 2.5 }],
    ...[
      { max: 5, maxEntrySize: -1 },
      { maxSize: 5, maxEntrySize: 6 },
      { max: 5, ttl: NaN },
      { max: 5, backgroundFetchSize: -1 },
      { max: 5, backgroundFetchSize: 1.5 },
      { max: 5, staleFetchTimeout: -1 },
      { max: 5, sizeCalculation: () => 1 },
      { max: 1, perf: {} },
    ],
    ...[
      { max: 1, fetchMethod: 1 },
      { max: 1, memoMethod: 'a' },
    ],
    { maxSize: 9, sizeCalculation: 1 },
  ];
  for (const options of bad) {
    assert.throws(() => new Twins(options).theirs, TypeError, JSON.stringify(options));
    const { ours } = new Twins({ max: 1 });
    assert.throws(() => new ours.constructor(options), TypeError, JSON.stringify(options));
  }
});
