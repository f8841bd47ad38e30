/**
 * Test data: entries whose keys `hashLongKeys` has shortened, and one with a key from `hashKey`.
 */
import assert from 'node:assert/strict';

import { loadToday } from '../../../lib/releases/releases.mjs';
import { LONG } from './values.mjs';

/** The first two keys differ only after the prefix that a shortened key keeps. */
const KEYS = [`${'k'.repeat(1100)}a`, `${'k'.repeat(1100)}b`, 'ü'.repeat(700), '\ud83d'];
const TAG = 't'.repeat(1100);
const REQUEST = { text: 'grüner Tee', image: Uint8Array.of(1, 2), since: new Date(0) };

const placesOf = (cache) => [cache, cache.namespace('users')];

/** Stores them in a cache that has `hashLongKeys`. */
export async function fillLongKeys(cache) {
  const { hashKey } = await loadToday('index');
  await cache.set(hashKey(REQUEST), 'answer', LONG);
  for (const place of placesOf(cache)) {
    for (const [at, key] of KEYS.entries()) await place.set(key, at, { ttl: LONG, tags: [TAG] });
  }
}

/** Compares a cache with what {@link fillLongKeys} has stored, and changes that. */
export async function compareLongKeys(cache) {
  const { hashKey } = await loadToday('index');
  assert.equal(await cache.get(hashKey(REQUEST)), 'answer');
  for (const place of placesOf(cache)) {
    const read = () => Promise.all(KEYS.map((key) => place.get(key)));
    assert.deepEqual(await read(), [...KEYS.keys()]);
  }
  await cache.invalidateTags(TAG);
  assert.equal(await cache.has(KEYS[0]), false);
}
