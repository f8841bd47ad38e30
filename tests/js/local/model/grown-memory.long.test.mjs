/**
 * The model-based test when every WebAssembly call moves the memory, which detaches all views of
 * it, and when the use counter wraps around.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { amount, forSeeds, longer } from '../../../lib/random.mjs';
import { VirtualPlatform } from '../../lib/virtual-platform.mjs';
import { ManualTime, Pair, runScript } from './pair.mjs';
import { drawSetup, POLICIES, REASONS } from './script.mjs';

const STAMP_LIMIT = 2 ** 30;

let calls = 0;
let isGrowing = true;

/** An instance whose exports first grow the memory. Growing by zero pages also detaches views. */
class GrowingInstance extends WebAssembly.Instance {
  constructor(module, imports) {
    super(module, imports);
    const { memory } = super.exports;
    const exports = { ...super.exports };
    for (const [name, call] of Object.entries(super.exports)) {
      if (typeof call === 'function') {
        exports[name] = (...args) => {
          if (isGrowing) {
            // Grows by a real page only a few times, since the module adds an eighth to each
            // growth.
            memory.grow(calls++ % 512 === 0 && calls < 4_096 ? 1 : 0);
          }
          return call(...args);
        };
      }
    }
    Object.defineProperty(this, 'exports', { value: exports });
  }
}

WebAssembly.Instance = GrowingInstance;
const platform = new VirtualPlatform().install();
const { TTLCache } = await load();

/** The virtual platform clock as the time source of a `Pair`. */
const platformTime = {
  offset: 0,
  get now() {
    return platform.now;
  },
  advance: (ms) => platform.advance(ms),
};

function drawPair(random, limits) {
  const time = random.happens(0.5) ? platformTime : new ManualTime();
  const setup = { ...drawSetup(random, limits), notifyOn: REASONS, ...limits };
  const cleanupInterval = random.pick([20, false]);
  return { setup, pair: new Pair(TTLCache, setup, time, random, { cleanupInterval }) };
}

test('a cache matches the model when each call moves the wasm memory', async () => {
  isGrowing = true;
  await forSeeds(longer(6, 36), async (random, seed) => {
    const limits = { policy: POLICIES[seed % 3], maxSize: random.below(24) + 1 };
    const { pair, setup } = drawPair(random, limits);
    await runScript(pair, setup, random, 1_000);
    await pair.cache.close();
  });
  assert.ok(calls > longer(1_700, 10_000) || process.env.SEED !== undefined, `only ${calls} calls`);
});

for (const grows of [false, true]) {
  const where = grows ? ', also when each call moves the memory' : '';
  test(`the eviction order stays exact when the use counter wraps around${where}`, async () => {
    isGrowing = grows;
    await forSeeds(amount(3, longer(6, 24)), async (random, seed) => {
      const limits = { policy: POLICIES[seed % 3], maxSize: random.below(12) + 1, keys: 16 };
      const { pair, setup } = drawPair(random, { ...limits, jitter: 0 });
      const { slots } = pair.cache.sync;
      for (let round = 0; round < 8; round++) {
        slots.stamp = STAMP_LIMIT - random.below(40);
        do {
          await runScript(pair, setup, random, 80);
        } while (slots.stamp > STAMP_LIMIT / 2);
      }
      await pair.cache.close();
    });
  });
}

test('all caches still work after one of them has grown the shared memory', () => {
  isGrowing = false;
  const still = new TTLCache({ maxSize: 8 });
  still.sync.set('held', 1);
  const growing = new TTLCache();
  for (let at = 0; at < 50_000; at++) {
    growing.sync.set(`k${at}`, at);
    if (at % 1_000 === 0) {
      assert.equal(still.sync.get('held'), 1);
    }
  }
  assert.equal(growing.sync.get('k49999'), 49_999);
  assert.equal(still.sync.get('held'), 1);
});
