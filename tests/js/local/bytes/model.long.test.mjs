/**
 * Runs the random scripts of the cache's model test in bytes mode, against the same reference
 * model. Values are strings, some of which the storage gets as `Uint8Array`s.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { byteSetup, makeText } from '../../lib/byte-values.mjs';
import { ManualTime, Pair, runScript } from '../model/pair.mjs';
import { drawSetup, POLICIES, REASONS } from '../model/script.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');

/** Runs a script of `steps` operations per seed, and asserts that enough entries left the cache. */
async function runScripts(seedCount, steps, drawLimits) {
  let left = 0;
  await forSeeds(seedCount, async (random) => {
    const setup = drawSetup(random, byteSetup(bytes, drawLimits(random)));
    const pair = new Pair(TTLCache, setup, new ManualTime(), random);
    await runScript(pair, setup, random, steps);
    left += pair.left.evicted + pair.left.expired;
    await pair.cache.close();
  });
  assert.ok(left > 20 * seedCount || process.env.SEED !== undefined, `only ${left} have left`);
}

test('bytes mode with maxSize matches the model', () =>
  runScripts(amount(3, longer(6, 60)), 2_000, (random) => ({ maxSize: random.below(24) + 1 })));

test('bytes mode with maxWeight matches the model', () =>
  runScripts(amount(3, longer(6, 60)), 2_000, (random) => ({
    maxWeight: random.below(600) + 40,
  })));

test('bytes mode with maxSize and maxWeight matches the model', () =>
  runScripts(amount(2, longer(5, 20)), 2_000, (random) => ({
    maxSize: random.below(12) + 1,
    maxWeight: 300,
  })));

test('bytes mode without limits matches the model', () =>
  runScripts(amount(1, longer(3, 12)), 2_000, () => ({})));

test('a full cache of 16,400 byte entries matches the model', () =>
  forSeeds(longer(1, POLICIES.length), async (random, seed) => {
    const setup = {
      ...drawSetup(random, byteSetup(bytes, { maxSize: 16_400, keys: 50_000 })),
      policy: POLICIES[seed % POLICIES.length],
      defaultTtl: Infinity,
      jitter: 0,
      notifyOn: REASONS,
      isLarge: true,
    };
    const pair = new Pair(TTLCache, setup, new ManualTime(), random);
    for (let at = 0; at < 16_390; at++) {
      const key = `k${at}`;
      const ttl = at % 99 === 0 ? 100 + at : Infinity;
      const set = { key, value: makeText(at % 40, key), ttl };
      pair.cache.sync.set(key, set.value, ttl);
      pair.model.append(set);
    }
    const [near, fresh] = longer([100, 250], [300, 500]);
    await runScript(pair, { ...setup, keys: 400 }, random, near, near);
    for (let at = 0; at < fresh; at++) {
      const set = { kind: 'set', sync: true, key: `new${at}`, value: makeText(at % 40, 'new') };
      await pair.apply(set, at === fresh - 1);
    }
    assert.ok(pair.left.evicted > longer(100, 300), `only ${pair.left.evicted} were evicted`);
    await pair.cache.close();
  }));
