/** What callers get when something happens in one phase of a load, such as during its write. */
import assert from 'node:assert/strict';

import { test } from '../lib/outages.mjs';
import { load } from '../lib/package.mjs';
import { reservedEntry } from '../lib/reserved.mjs';
import { loadSource } from '../lib/source.mjs';
import { deferred } from '../lib/tools.mjs';
import { slow } from '../lib/two-clients.mjs';
import { elapse } from '../lib/virtual-time.mjs';

const { jsonCodec } = await load('tidecache/cluster');
const { refreshKey } = await loadSource('cluster/client/settings.ts');

const DOWN = new Error('down');
const STALE = { ttl: 10, staleIfError: '1m' };

test('getOrSet aborts the loader when its last caller leaves while joining', async ({ open }) => {
  const network = await open();
  const [first, second, started] = [new AbortController(), new AbortController(), deferred()];
  const loader = ({ signal }) => (started.resolve(signal), deferred().promise);
  const call = ({ signal }) => network.cache.getOrSet('k', loader, { signal }).catch(String);
  const calls = [call(first)];
  const signal = await started.promise;
  network.pause();
  calls.push(call(second));
  first.abort('first');
  await elapse(1);
  assert.equal(signal.aborted, false);
  second.abort('second');
  assert.deepEqual([await Promise.all(calls), signal.reason], [['first', 'second'], 'second']);
});

test('timeout during the write returns the value only to calls it may answer', async ({ open }) => {
  for (const [tags, later] of [
    [[], 1],
    [['added'], 2],
  ]) {
    const network = await open();
    let runs = 0;
    const loader = async ({ setOptions }) => {
      const run = ++runs;
      setOptions({ tags });
      await elapse(20);
      network.pause();
      return run;
    };
    const call = () => network.cache.getOrSet(`k${later}`, loader, { ...STALE, timeout: 100 });
    assert.deepEqual(await Promise.all([call(), elapse(10).then(call)]), [1, later]);
  }
});

test('timeout: calls join the load after an overdue one for longer', async ({ other }) => {
  const loader = slow(150, 'loaded');
  const how = { ttl: '1m', staleIfError: '1m', timeout: 100 };
  const calls = [];
  for (let count = 0; count < 10; count++) {
    calls.push(other.getOrSet('k', loader, how).catch(({ code }) => code));
    await elapse(30);
  }
  const results = await Promise.all(calls);
  assert.deepEqual([results[0], results.at(-1)], ['ERR_CACHE_LOAD_TIMEOUT', 'loaded']);
  assert.deepEqual([await other.get('k'), loader.runs], ['loaded', 2]);
});

test('getOrSetMany serves no stale value that was deleted before its loader failed', async ({
  open,
  other,
}) => {
  const { cache } = await open();
  await cache.setMany({ kept: 'old', deleted: 'old' }, STALE);
  await elapse(20);
  const loader = () => other.delete('deleted').then(slow(1, DOWN));
  await assert.rejects(cache.getOrSetMany(['deleted'], loader, STALE), DOWN);
  assert.deepEqual([...(await cache.getOrSetMany(['kept'], loader, STALE))], [['kept', 'old']]);
});

test("staleIfError rejects with the loader's error if the entry has become unreadable", async ({
  cluster,
  open,
}) => {
  const [{ cache }, foreign] = [await open(), cluster.client({ codec: jsonCodec })];
  await cache.set('k', 'old', STALE);
  await elapse(20);
  const loader = () => foreign.set('k', 'new', STALE).then(slow(20, DOWN));
  await assert.rejects(cache.getOrSet('k', loader, STALE), DOWN);
});

test('getOrSet loads once if an entry is invalidated between two of its calls', async ({
  open,
  other,
}) => {
  for (let frames = 0; frames < 8; frames++) {
    const [network, key, loader] = [await open(), `k${frames}`, slow(50, 'new')];
    await other.set(key, 'old', { ...STALE, tags: ['t'] });
    await elapse(20);
    network.pauseAt = network.frames + frames;
    // Without the tag, a call reads the tag marker one round trip later.
    const calls = [{ tags: ['t'] }, {}].map((how) => network.cache.getOrSet(key, loader, how));
    await elapse(1);
    await other.invalidateTags('t');
    network.pauseAt = Infinity;
    network.resume();
    assert.deepEqual([await Promise.all(calls), loader.runs], [['new', 'new'], 1], key);
  }
});

test('getOrSet adds up the times of short loads for at most 1,024 keys', async ({
  cluster,
  other,
}) => {
  const hasNoteAfter = async (key, between) => {
    await other.getOrSet(key, slow(15));
    await other.getOrSetMany(between, () => ({}));
    await other.getOrSet(key, slow(15));
    await elapse(1);
    return (await reservedEntry(cluster, refreshKey('', 'e', { key }).key)) !== undefined;
  };
  const keys = Array.from({ length: 1024 }, (_, at) => `other ${at}`);
  assert.deepEqual([await hasNoteAfter('a', []), await hasNoteAfter('b', keys)], [true, false]);
});
