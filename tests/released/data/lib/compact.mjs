/** Values in the compact format: plain, with `types`, and in an envelope. */
import assert from 'node:assert/strict';

import { Decimal, EXAMPLES } from '../../../lib/caches/value-types.mjs';
import { LONG, values } from './values.mjs';

const ROWS = Array.from({ length: 200 }, (_, id) => ({
  id,
  name: `Product ${id % 150}`,
  price: new Decimal(`${id}.90`),
  changed: new Date(1.7e12 + id),
}));

const entries = () => [
  ...[...values()].map(([key, value]) => [key, [value]]),
  ...EXAMPLES.map(({ about, value }) => [about, value]),
];

/** Stores them in a cache that has `compact` and the types of the examples. */
export async function fillCompact(cache) {
  await cache.setMany(entries(), LONG);
  await cache.set('rows', ROWS, { ttl: LONG, tags: ['products'] });
}

/** Compares a cache that has those types with what {@link fillCompact} has stored. */
export async function compareCompact(cache) {
  for (const [key, value] of [...entries(), ['rows', ROWS]]) {
    assert.deepEqual(await cache.get(key), value, key);
  }
}
