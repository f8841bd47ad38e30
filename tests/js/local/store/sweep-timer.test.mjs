/** The timer of the sweep is set again only for an entry that ends before it fires. */
import assert from 'node:assert/strict';

import { load } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();

const WINDOWS = { defaultTtl: '5m', staleWhileRevalidate: '1m', staleIfError: '2m' };
const down = () => Promise.reject(new Error('down'));

const CALLS = {
  set: (cache, key) => cache.set(key, 1),
  getOrSet: (cache, key) => cache.getOrSet(key, () => 1),
  touch: (cache, key) => cache.set(key, 1).then(() => cache.touch(key)),
  expire: (cache, key) => cache.set(key, 1).then(() => cache.expire(key)),
  cacheErrors: (cache, key) => assert.rejects(cache.getOrSet(key, down, { cacheErrors: '1m' })),
};

for (const [name, call] of Object.entries(CALLS)) {
  virtualTest(`repeating ${name} with stale windows sets no new timer`, async () => {
    const cache = new TTLCache({ ...WINDOWS, cleanupInterval: '1s' });
    await call(cache, 'first');
    const { setTimeout: plain } = globalThis;
    let timers = 0;
    globalThis.setTimeout = (...given) => (timers++, plain(...given));
    try {
      for (let at = 0; at < 50; at++) await call(cache, `${at}`);
    } finally {
      globalThis.setTimeout = plain;
    }
    assert.equal(timers, 0);
  });

  virtualTest(`${name} with stale windows brings a later sweep forward`, async () => {
    const cache = new TTLCache({ ...WINDOWS, cleanupInterval: '1s', maxSize: 9, weigh: () => 1 });
    await cache.set('long', 1, '1d');
    await call(cache, 'short');
    await elapse(8 * 60_000);
    assert.equal(cache.getStats().weight, 1);
  });
}
