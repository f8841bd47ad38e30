/** Default keys are persisted, so all arguments must give the same key or error as in a release. */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { forSeeds, longer } from '../../lib/random.mjs';
import { loadReleased } from '../../lib/releases/releases.mjs';
import { loadSource } from '../../lib/source.mjs';
import { drawArguments } from './lib/arguments.mjs';
import { loadTested, RELEASE } from './lib/compare.mjs';

const released = await loadReleased(RELEASE, 'index');
const tested = await loadTested('index');
const { defaultKey } = await loadSource('local/cache/default-key.ts');

/** Returns a cached function that resolves with its own cache key, by stubbing `getOrSet`. */
function keysOf({ TTLCache, withCache }) {
  const cache = new TTLCache();
  cache.getOrSet = async (key) => key;
  return withCache(cache, (a, b, c, d) => [a, b, c, d], { keyPrefix: 'f' });
}

async function outcomeOf(keyOf, args) {
  try {
    return await keyOf(...args);
  } catch ({ name, code, message }) {
    return { name, code, message };
  }
}

const plain = (...args) => `f${defaultKey(args, [])}`;

test(`withCache and defaultKey give the keys and errors of ${RELEASE}`, () =>
  forSeeds(longer(30, 2_000), async (random) => {
    const [before, today] = [keysOf(released), keysOf(tested)];
    assert.equal(await before({ id: 7 }), 'f[{s2:idn7;}]');
    for (let call = 0; call < 150; call++) {
      // A getter calls the function again, with a new shape, while a key is half written.
      const inner = { [`call ${call}`]: 'a', a: [call] };
      const innerKeys = [];
      const args = drawArguments(random, () => innerKeys.push(today(inner)));
      const actual = await outcomeOf(today, args);
      const expected = await outcomeOf(before, args);
      assert.deepEqual(actual, expected);
      assert.deepEqual(await outcomeOf(plain, args), expected);
      for (const key of innerKeys) assert.equal(await key, await before(inner));
    }
  }));
