/**
 * Deliberately weak tests, as input for tool.test.mjs. They kill some mutants of `checkOptions`.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../lib/package.mjs';

const { LRUCache } = await load('tidecache/lru');

test('fetchMethod has to be a function (not "#1")', () => {
  assert.throws(() => new LRUCache({ max: 1, fetchMethod: '#1' }), TypeError);
});

test('sizeCalculation limits the total size', () => {
  const cache = new LRUCache({ maxSize: 3, sizeCalculation: ({ length }) => length });
  assert.deepEqual([...cache.set('a', 'ab').set('b', 'cd').keys()], ['b']);
});
