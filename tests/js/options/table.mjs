/**
 * Tests in virtual time that every option has an effect.
 *
 * A table has a scenario (`story`) for each option of each function: a few steps that return an
 * outcome. It runs with and without the option, and the outcomes must differ. An option without a
 * scenario fails in cache/option-names-packed.test.mjs.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { inVirtualTime } from '../../lib/time/virtual-time.mjs';

/** Resolves with the outcome of a scenario, or with its error. */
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
 * Declares a test for each scenario of a table: `{ 'TTLCache.set': { ttl: async (option) => … } }`.
 *
 * In a scenario, `option(value)` is `{ ttl: value }` with the option and `{}` without. A string
 * instead of a scenario explains why the option has no visible effect. Each scenario gets `world`
 * as its second argument.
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
