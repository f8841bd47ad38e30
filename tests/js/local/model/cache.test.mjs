/**
 * Model-based test of `TTLCache` against a naive reference implementation. With all seeds, it runs
 * about 800,000 random operations in virtual time, and compares every result, item, counter and
 * notification after each. platform.long.test.mjs runs 180,000 more on the default clock.
 *
 * A failure prints its seed. `SEED=7 node --test tests/js/local/model/cache.test.mjs` runs only
 * that seed.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import * as fc from 'fast-check';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, atScale, forSeeds, longer, Random } from '../../../lib/random.mjs';
import { ManualTime, Pair, runScript } from './pair.mjs';
import { drawOperation, drawSetup, makeValue, POLICIES, REASONS } from './script.mjs';

const { TTLCache } = await load();

/** Runs a script of `steps` operations per seed, and asserts that enough entries left the cache. */
async function runScripts(seedCount, steps, drawLimits) {
  let left = 0;
  await forSeeds(seedCount, async (random) => {
    const setup = drawSetup(random, drawLimits(random));
    const pair = new Pair(TTLCache, setup, new ManualTime(), random);
    await runScript(pair, setup, random, steps);
    left += pair.left.evicted + pair.left.expired;
  });
  assert.ok(left > 20 * seedCount || process.env.SEED !== undefined, `only ${left} have left`);
}

test('a cache with maxSize matches the model', () =>
  runScripts(amount(4, longer(12, 125)), 3_000, (random) => ({ maxSize: random.below(24) + 1 })));

test('a cache with maxWeight matches the model', () =>
  runScripts(amount(3, longer(8, 70)), 3_000, (random) => ({ maxWeight: random.below(100) + 1 })));

test('a cache with maxSize and maxWeight matches the model', () =>
  runScripts(amount(2, longer(8, 30)), 3_000, (random) => ({
    maxSize: random.below(12) + 1,
    maxWeight: 60,
  })));

test('a cache without limits matches the model', () =>
  runScripts(amount(1, longer(5, 20)), 3_000, () => ({})));

test('a cache that is large enough for its own hash table matches the model', () =>
  runScripts(amount(1, longer(6, 24)), 3_000, (random) => ({
    maxSize: 16_384,
    maxWeight: random.below(100) + 1,
  })));

atScale(test)('a full cache of 16,400 entries matches the model', () =>
  forSeeds(longer(1, POLICIES.length), async (random, seed) => {
    const setup = {
      ...drawSetup(random, { maxSize: 16_400, keys: 50_000 }),
      policy: POLICIES[seed % POLICIES.length],
      defaultTtl: Infinity,
      jitter: 0,
      notifyOn: REASONS,
      isLarge: true,
    };
    const pair = new Pair(TTLCache, setup, new ManualTime(), random);
    for (let at = 0; at < 16_390; at++) {
      const set = {
        key: `k${at}`,
        value: makeValue(at % 7),
        ttl: at % 99 === 0 ? 100 + at : Infinity,
      };
      pair.cache.sync.set(set.key, set.value, set.ttl);
      pair.model.append(set);
    }
    // Operates on the keys that are next to be evicted, then on all keys, and then inserts new
    // ones.
    const [near, far, fresh] = longer([150, 50, 300], [700, 400, 800]);
    await runScript(pair, { ...setup, keys: 400 }, random, near, near);
    await runScript(pair, setup, random, far, far);
    for (let at = 0; at < fresh; at++) {
      const set = { kind: 'set', sync: true, key: `new${at}`, value: makeValue(at % 7) };
      await pair.apply(set, at === fresh - 1);
    }
    assert.ok(pair.left.evicted > longer(100, 300), `only ${pair.left.evicted} were evicted`);
  }),
);

/** One operation, as a command for fast-check's model-based testing. */
class Command {
  constructor(seed, setup) {
    this.operation = drawOperation(new Random(seed), setup);
  }

  check() {
    return true;
  }

  async run(_, pair) {
    await pair.apply(this.operation);
  }

  toString() {
    return JSON.stringify(this.operation);
  }
}

test('short, shrinkable sequences of calls match the model', async () => {
  const { SEED } = process.env;
  const property = fc.property(
    fc.nat(),
    fc.array(fc.nat(), { maxLength: 60, size: 'max' }),
    async (seed, script) => {
      const random = new Random(seed);
      const setup = drawSetup(random, { maxSize: random.below(4) + 1, maxWeight: 12, keys: 6 });
      const pair = new Pair(TTLCache, setup, new ManualTime(), random);
      const commands = script.map((number) => new Command(number, setup));
      await fc.asyncModelRun(() => ({ model: {}, real: pair }), commands);
    },
  );
  await fc.assert(property, {
    numRuns: amount(50, 300),
    seed: Number(SEED ?? 1),
  });
});
