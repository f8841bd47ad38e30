/** Values with `types`, and results of functions whose keys and tags are stored as hashes. */
import assert from 'node:assert/strict';

import { Decimal, EXAMPLES, TYPES, User } from '../../../lib/caches/value-types.mjs';
import { loadToday } from '../../../lib/releases/releases.mjs';
import { LONG } from './values.mjs';

export { TYPES };

const NESTED = new User({ limits: new Map([['day', new Decimal('')]]), since: new Date(0) });
/** Too long for a key, and not well-formed. */
const ARGUMENTS = ['ü'.repeat(700), '\ud83d'];

/** Resolves with cached functions in the cache and in a namespace, and a cached method. */
async function functionsOf(cache, load) {
  const { withCache } = await loadToday('index');
  const how = (keyPrefix) => ({ keyPrefix, ttl: LONG });
  class Shop {
    find() {
      return this.constructor.name;
    }
  }
  Shop.prototype.find = withCache(cache, Shop.prototype.find, how('method'));
  const places = [cache, cache.namespace('calls')];
  return { plain: places.map((place) => withCache(place, load, how('plain'))), shop: new Shop() };
}

/** Stores them in a cache that has {@link TYPES}. */
export async function fillTypedAndHashed(cache) {
  for (const { about, value } of EXAMPLES) await cache.set(about, value, LONG);
  await cache.set('in an envelope', NESTED, { ttl: LONG, tags: ['users'] });
  const { plain, shop } = await functionsOf(cache, (text) => text.length);
  for (const cached of plain) for (const text of ARGUMENTS) await cached(text);
  await shop.find(ARGUMENTS[0]);
}

/** Compares a cache with what {@link fillTypedAndHashed} has stored, and changes that. */
export async function compareTypedAndHashed(cache) {
  for (const { about, value } of EXAMPLES) assert.deepEqual(await cache.get(about), value);
  assert.deepEqual(await cache.get('in an envelope'), NESTED);
  const { plain, shop } = await functionsOf(cache, (text) => `${text.length} was not stored`);
  for (const cached of plain) {
    for (const text of ARGUMENTS) {
      assert.deepEqual([await cached(text), await cached.invalidate(text)], [text.length, true]);
    }
  }
  const invalidate = () => shop.find.invalidate(ARGUMENTS[0]);
  assert.deepEqual([await invalidate(), await invalidate()], [true, false]);
}
