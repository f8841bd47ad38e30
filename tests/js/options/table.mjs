/**
 * Tests that no option is without effect.
 *
 * A table has a story for each option of each function: a few steps that end in something to
 * compare. It is told with the option and without, and the ends must differ. The names come from the
 * package's declarations, so an option without a story fails.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { declaredOptions } from './declared.mjs';
import { packageFile } from '../lib/package.mjs';

/** Options of errors, which programs do not make. */
const isError = (name) => /^Cache\w*Error$/.test(name);

/** Resolves with the end of a story, or with the error that it ends in. */
async function endOf(story, option, world) {
  try {
    return await story(option, world);
  } catch (error) {
    return { error: error.code ?? String(error) };
  }
}

/** Declares the test that every option of an entry has a story. */
export function testNames(entry, table) {
  test(`each option of tidecache/${entry} has a story, and each story its option`, () => {
    const declared = [...declaredOptions(packageFile(`${entry}.d.cts`))];
    const named = (pairs) =>
      pairs.flatMap(([name, options]) => options.map((option) => `${name}: ${option}`)).sort();
    const told = Object.entries(table).map(([name, stories]) => [name, Object.keys(stories)]);
    assert.deepEqual(named(told), named(declared.filter(([name]) => !isError(name))));
  });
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
