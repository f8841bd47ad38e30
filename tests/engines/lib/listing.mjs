/** The rules of `keys({ prefix })` on a real backend. */
import assert from 'node:assert/strict';

import { keysOf } from '../../lib/cluster/listed-rows.mjs';
import { deferred } from '../../lib/tools.mjs';

/** Whether a backend of backends.mjs lists its keys. */
export const canList = ({ isEngine, name }) => isEngine && !/gateway|nats/.test(name);

const ODD = ['', ...'aA*?%_\\^-\0é\uFEFF\uFFFF😀', '[a]', '{a}', 'x'.repeat(990)];

/** Checks that a prefix is matched as literal text, even one that is not a valid key. */
export async function checkPrefixes(cache) {
  const keys = ODD.flatMap((start) => [start, `${start}k`]).sort();
  await cache.setMany(keys.map((key) => [key, 1]));
  for (const prefix of [...ODD, '\uD83D', 'x'.repeat(991), 'x'.repeat(500_000)]) {
    const expected = keys.filter((key) => key.startsWith(prefix));
    assert.deepEqual(await keysOf(cache, { prefix }), expected, prefix.slice(0, 9));
  }
  await cache.clear();
}

/** Stale, invalidated, nested and loading keys are left out. */
export async function checkOnlyLive(cache) {
  await cache.set('live', 1, { tags: ['kept'] });
  await cache.set('stale', 1, { staleIfError: '1h' });
  await cache.expire('stale');
  await cache.set('invalidated', 1, { tags: ['gone'] });
  await cache.invalidateTags('gone');
  await cache.namespace('inner').set('nested', 1);
  const [started, loaded] = [deferred(), deferred()];
  const loading = cache.getOrSet('loading', () => {
    started.resolve();
    return loaded.promise;
  });
  await started.promise;
  assert.deepEqual(await keysOf(cache), ['live']);
  loaded.resolve(1);
  await loading;
  await cache.clear();
  assert.deepEqual(await keysOf(cache), []);
}

/** No key is lost between two pages, while listed keys are deleted. */
export async function checkPages(cache) {
  // The first page of a table ends where UTF-8 and UTF-16 sort differently.
  const keys = Array.from({ length: 1100 }, (_, at) => `${at < 900 ? '\uFFFD' : '😀'}${at}`);
  await cache.setMany(keys.map((key) => [key, 1]));
  const listed = [];
  for await (const key of cache.keys()) {
    if (listed.push(key) % 100 === 0) await cache.delete(key);
  }
  assert.deepEqual(listed.sort(), keys.sort());
  await cache.clear();
}
