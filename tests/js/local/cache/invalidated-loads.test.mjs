/** The event `invalidate` for a load that `invalidateTags` has outdated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { load } from '../../../lib/package.mjs';
import { deferred, turn } from '../../../lib/tools.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { joinBy } = await load('tidecache/channel');

/** Returns the list to which the keys of the `invalidate` events of a cache are added. */
function listen(cache) {
  const keys = [];
  cache.on('invalidate', ({ key }) => keys.push(key));
  return keys;
}

test('invalidateTags emits invalidate once for each running load with the tag', async () => {
  const cache = new TTLCache();
  const space = cache.namespace('n', { tags: ['t'] });
  const keys = listen(cache);
  const keysOfSpace = listen(space);
  const { promise, resolve } = deferred();
  await cache.set('stored', 1, { tags: ['t'] });
  const loads = [
    cache.getOrSet('tagged', () => promise, { tags: ['t', 'u'] }),
    cache.getOrSet('other', () => promise, { tags: ['v'] }),
    cache.getOrSetMany(['a', 'b'], () => ({ a: promise, b: promise }), { tags: ['t'] }),
    space.getOrSet('inner', () => promise),
  ];
  await cache.invalidateTags('t');
  assert.deepEqual(keys, ['tagged', 'a', 'b', 'n:inner']);
  assert.deepEqual(keysOfSpace, ['inner']);
  await cache.invalidateTags('t', 'u');
  resolve(1);
  await Promise.all(loads);
  assert.equal(keys.length, 4);
  assert.deepEqual([...cache.sync.keys()], ['other']);
});

test('invalidateTags emits invalidate for the refresh of an entry that it removes', async () => {
  const cache = new TTLCache({ staleWhileRevalidate: '1h' });
  await cache.set('k', 'old', { tags: ['t'] });
  await cache.expire('k');
  const keys = listen(cache);
  await cache.getOrSet('k', () => deferred().promise);
  await cache.invalidateTags('t');
  assert.deepEqual(keys, ['k']);
});

test('invalidateTags in another tab emits invalidate for a running load', async () => {
  const channel = new ScheduledChannel();
  const [here, there] = [1, 2].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  await Promise.all([here.start(), there.start()]);
  const keys = listen(here);
  void here.getOrSet('k', () => deferred().promise, { tags: ['t'] });
  await there.invalidateTags('t');
  await turn();
  channel.deliverAll();
  assert.deepEqual(keys, ['k']);
});

for (const when of ['before', 'after']) {
  test(`setOptions ${when} invalidateTags: a listener of invalidate loads anew`, async () => {
    const cache = new TTLCache();
    const reloads = [];
    cache.on('invalidate', ({ key }) => reloads.push(cache.getOrSet(key, () => 'current')));
    const { promise, resolve } = deferred();
    const outdated = cache.getOrSet('k', async ({ setOptions }) => {
      if (when === 'before') setOptions({ tags: ['t'] });
      await promise;
      if (when === 'after') setOptions({ tags: ['t'] });
      return 'outdated';
    });
    await turn();
    await cache.invalidateTags('t');
    resolve();
    assert.equal(await outdated, 'outdated');
    assert.deepEqual(await Promise.all(reloads), ['current']);
    assert.equal(await cache.get('k'), 'current');
  });
}

test('setOptions with a tag that is not invalidated emits no invalidate', async () => {
  const cache = new TTLCache();
  const keys = listen(cache);
  await cache.getOrSet('k', async ({ setOptions, skip }) => {
    setOptions({ tags: ['t'] });
    skip();
    await cache.invalidateTags('u');
    return 1;
  });
  assert.deepEqual(keys, []);
});

test('a load with setOptions that is stored or fails emits no invalidate', async () => {
  const cache = new TTLCache();
  const keys = listen(cache);
  await cache.getOrSet('stored', ({ setOptions }) => (setOptions({ tags: ['u'] }), 1));
  const failing = cache.getOrSet('failed', async ({ setOptions }) => {
    setOptions({ tags: ['t'] });
    await cache.invalidateTags('t');
    throw new Error('down');
  });
  await assert.rejects(failing, /down/);
  assert.deepEqual(keys, []);
});
