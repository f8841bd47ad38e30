/** The size, statistics and other views that a namespace has of its own entries. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect } from 'node:util';

import { load } from '../../../lib/package.mjs';
import { manualClock } from '../../../lib/tools.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { joinBy } = await load('tidecache/channel');

test('a namespace counts its fresh entries, and none after clear or close', async () => {
  const clock = manualClock();
  const cache = new TTLCache({ clock, staleIfError: '1h' });
  const space = cache.namespace('n');
  await Promise.all([cache.set('a', 1), space.set('a', 1), space.set('b', 1, 100)]);
  clock.advance(100);
  assert.deepEqual([await space.get('a'), await space.getEntry('b')], [1, undefined]);
  const { hits, misses } = space.getStats();
  assert.deepEqual([space.size, hits, misses], [1, 1, 0]);
  await space.clear();
  assert.deepEqual([space.size, cache.size], [0, 1]);
  await space.set('a', 1);
  const { sync } = space;
  await cache.close();
  assert.equal(sync.size, 0);
});

for (const [name, options] of Object.entries({
  'no weights': {},
  weigh: { maxWeight: 1_000, weigh: () => 7 },
  'byte storage': { maxWeight: 100_000, storage: bytes() },
})) {
  test(`a namespace with all entries has the statistics of its cache: ${name}`, async () => {
    const cache = new TTLCache(options);
    const space = cache.namespace('n');
    await space.setMany({ a: 'one', b: 'three' });
    assert.deepEqual(space.getStats(), cache.getStats());
  });
}

test('a namespace refuses undefined as a value, before clone can replace it', async () => {
  const space = new TTLCache({ clone: (value) => ({ ...value }) }).namespace('n');
  await assert.rejects(space.set('a', undefined), TypeError);
  assert.throws(() => space.sync.set('a', undefined), TypeError);
  assert.equal(space.size, 0);
});

test('a cache and its namespaces have statistics before an extension has started', async () => {
  const cache = new TTLCache({ channel: joinBy(new ScheduledChannel().join()) });
  assert.deepEqual([cache.getStats().hits, cache.namespace('n').getStats().hits], [0, 0]);
  await cache.close();
});

test('sync of a namespace is printed as that of a cache', () => {
  const cache = new TTLCache();
  assert.equal(inspect(cache.namespace('n').sync), inspect(cache.sync));
});
