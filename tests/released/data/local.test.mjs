/** What releases have stored of local caches opens, whole. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import { compare, compareAll, compareMore, errorsOf } from './lib/caches.mjs';
import { loadToday, RELEASES, SINCE_SECOND, stored } from './lib/releases.mjs';
import { FAR, texts } from './lib/values.mjs';

const { TTLCache, withCache } = await loadToday('index');
const { bytes } = await loadToday('bytes');
const { LRUCache } = await loadToday('lru');
const { file, load } = await loadToday('persist');

for (const release of RELEASES) {
  test(`a file that ${release} has persisted opens whole`, async () => {
    const persist = file(stored(release, 'persist.bin'));
    const cache = new TTLCache({ defaultTtl: Infinity, persist });
    const errors = errorsOf(cache);
    await compareAll(cache);
    await cache.close();
    assert.deepEqual(errors, []);
  });

  test(`a dump of ${release} loads whole, from a file as it is read`, async () => {
    const cache = new TTLCache({ defaultTtl: Infinity });
    const errors = errorsOf(cache);
    await load(cache, readFileSync(stored(release, 'dump.bin')));
    await compareAll(cache);
    assert.deepEqual(errors, []);
  });

  for (const [mode, storage] of [
    ['values', 'values'],
    ['bytes', bytes()],
  ]) {
    test(`a dump of bytes by ${release} loads whole into a cache of ${mode}`, async () => {
      const cache = new TTLCache({ defaultTtl: Infinity, storage });
      const errors = errorsOf(cache);
      const all = texts();
      const dumped = readFileSync(stored(release, 'dump-bytes.bin'));
      assert.equal(await load(cache, dumped), all.length);
      await compare(cache, all);
      assert.equal(await cache.invalidateTags('t'), all.length);
      assert.deepEqual(errors, []);
    });
  }

  test(`what LRUCache of ${release} has dumped loads in its order`, () => {
    const cache = new LRUCache({ max: 3 });
    cache.load(JSON.parse(readFileSync(stored(release, 'lru.json'), 'utf8')));
    const entries = [...cache.entries()];
    assert.deepEqual(entries, Object.entries({ a: { x: 1 }, c: 3, b: 'two' }));
    assert.ok(Date.now() + cache.getRemainingTTL('b') > FAR);
  });
}

for (const release of SINCE_SECOND) {
  test(`Buffers and results of functions that ${release} has stored are found`, async () => {
    const kept = new TTLCache({ persist: file(stored(release, 'persist-more.bin')) });
    const errors = errorsOf(kept);
    await compareMore(kept, withCache);
    await kept.close();
    assert.deepEqual(errors, []);
    const loaded = new TTLCache();
    await load(loaded, readFileSync(stored(release, 'dump-more.bin')));
    await compareMore(loaded, withCache);
  });
}
