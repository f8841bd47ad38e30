/** Runs the text of the recipe for tenants in docs/caching/invalidation.md, on both classes. */
import assert from 'node:assert/strict';

import { textOf } from '../../../lib/manual/manual.mjs';
import { load } from '../../../lib/package.mjs';
import { test } from '../../lib/two-clients.mjs';

const { TTLCache } = await load();

const SECTION = await textOf('caching/invalidation.md#Tenants');
const [RECIPE] = /^const tenants = [^]*?^}$/m.exec(SECTION);
const recipeOn = new Function('cache', `${RECIPE.replace('export ', '')}\nreturn cacheOf;`);

const CLASSES = {
  TTLCache: () => new TTLCache(),
  DistributedCache: ({ a }) => a,
};

/** Returns a function that reads a tenant's orders. Each load has the next number. */
function readerOf(cacheOf) {
  let loads = 0;
  return (id, tags = ['orders']) =>
    cacheOf(id).getOrSet('recent', (tenant) => `${tenant} ${++loads}`, tags);
}

for (const [name, open] of Object.entries(CLASSES)) {
  test(`${name}: invalidateTags on a namespace reaches all namespaces`, async (world) => {
    const cache = open(world);
    await cache.namespace('ada').set('recent', 1, { tags: ['orders'] });
    await cache.namespace('alan').invalidateTags('orders');
    assert.equal(await cache.namespace('ada').get('recent'), undefined);
  });

  test(`${name}: a tenant reads, invalidates and clears only its own entries`, async (world) => {
    const cacheOf = recipeOn(open(world));
    const read = readerOf(cacheOf);
    const readBoth = async () => [await read('acme'), await read(7)];
    assert.deepEqual(await readBoth(), ['acme 1', '7 2']);
    await cacheOf('acme').invalidate(['orders']);
    assert.deepEqual(await readBoth(), ['acme 3', '7 2']);
    await cacheOf('7').clear();
    assert.deepEqual(await readBoth(), ['acme 3', '7 4']);
  });

  test(`${name}: a tenant's id collides with no other namespace or tag`, async (world) => {
    const cache = open(world);
    const cacheOf = recipeOn(cache);
    const read = readerOf(cacheOf);
    await cache.namespace('users').set('recent', 'secret');
    assert.equal(await read('users'), 'users 1');
    assert.equal(await read('a:b', ['c']), 'a:b 2');
    await cacheOf('a').invalidate(['b:c']);
    assert.equal(await read('a:b', ['c']), 'a:b 2');
  });

  test(`${name}: a missing tenant or a wrong argument throws`, (world) => {
    const cacheOf = recipeOn(open(world));
    for (const id of [undefined, null, '', NaN, true, { id: 7 }, ['a'], Promise.resolve('a')]) {
      assert.throws(() => cacheOf(id), TypeError);
    }
    assert.throws(() => cacheOf('acme').invalidate('orders'), TypeError);
    assert.throws(() => cacheOf('acme').getOrSet('k', () => 1, { tags: ['orders'] }), TypeError);
  });
}
