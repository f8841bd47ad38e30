/**
 * Tests that no option is without effect, in virtual time.
 *
 * A table has a story for each option of each function: a few steps that end in something to
 * compare. It is told with the option and without, and the ends must differ. An option without a
 * story fails in cache/option-names-packed.test.mjs.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { inVirtualTime } from '../../lib/time/virtual-time.mjs';

/** Resolves with the end of a story, or with the error that it ends in. */
function endOf(story, option, world) {
  const tell = async () => {
    try {
      return await story(option, world);
    } catch (error) {
      return { error: error.code ?? String(error) };
    }
  };
  return inVirtualTime(tell);
}

/**
 * Declares a test for each story of a table: `{ 'TTLCache.set': { ttl: async (option) => … } }`.
 *
 * In a story `option(value)` is `{ ttl: value }` with the option and `{}` without. A text in place
 * of a story says why there is nothing to see. `world` is what stories are given besides.
 */
export function testStories(table, where = '', world = undefined) {
  for (const [name, stories] of Object.entries(table)) {
    for (const [option, story] of Object.entries(stories)) {
      if (typeof story === 'function') {
        test(`${name} heeds ${option}${where}`, async () => {
          const without = await endOf(story, () => ({}), world);
          const given = await endOf(story, (value) => ({ [option]: value }), world);
          assert.notDeepEqual(given, without);
          const again = await endOf(story, () => ({}), world);
          assert.deepEqual(again, without, 'the story ends always alike');
        });
      }
    }
  }
}
