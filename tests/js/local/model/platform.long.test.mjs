/**
 * The model-based test with the default clock and timers, in virtual time. It covers the fast path
 * of a hit, the coarse clock and the sweeper.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { VirtualPlatform } from '../../lib/virtual-platform.mjs';
import { Pair, runScript } from './pair.mjs';
import { drawSetup, REASONS } from './script.mjs';

const platform = new VirtualPlatform().install();
const { TTLCache } = await load();

/** The virtual platform as the time source of a `Pair`. It has no `clock`, and never steps back. */
const time = {
  offset: 0,
  get now() {
    return platform.now;
  },
  advance: (ms) => platform.advance(ms),
};

function runScripts(seedCount, steps, drawLimits) {
  return forSeeds(seedCount, async (random) => {
    const limits = drawLimits(random);
    const setup = { ...drawSetup(random, limits), notifyOn: REASONS, ...limits };
    const { cleanupInterval } = setup;
    const pair = new Pair(TTLCache, setup, time, random, { cleanupInterval });
    await runScript(pair, setup, random, steps);
    await pair.cache.close();
  });
}

test('LRU hits on the default clock match the model', () =>
  runScripts(amount(2, longer(8, 30)), 3_000, (random) => ({
    policy: 'lru',
    sliding: false,
    maxSize: random.below(24) + 1,
    cleanupInterval: false,
  })));

test('caches of every kind on the coarse clock match the model', () =>
  runScripts(amount(2, longer(4, 15)), 3_000, (random) => ({
    maxWeight: 60,
    cleanupInterval: random.pick([7, false]),
  })));

test('the sweeper frees each dead entry within its interval', () =>
  runScripts(amount(2, longer(4, 15)), 3_000, (random) => ({
    maxSize: random.pick([Infinity, 20]),
    defaultTtl: random.pick([20, 100, 5_000]),
    cleanupInterval: random.pick([1, 25, 90]),
  })));

test('no timer is armed once all caches are closed', () => {
  platform.advance(1);
  assert.equal(platform.armed, 0);
});
