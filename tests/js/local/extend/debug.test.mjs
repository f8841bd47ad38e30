/** `debug` of `tidecache/metrics`, on both classes. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { elapse } from '../../../lib/time/virtual-time.mjs';
import { testOn } from '../../lib/storages.mjs';
import { slow } from '../../lib/two-clients.mjs';

const { TTLCache } = await load();
const { debug } = await load('tidecache/metrics');

const everywhere = testOn('memory', 'engine', 'nodes');

/** Resolves with the lines that `debug` prints for `cache` during `work`, which gets `stop`. */
async function linesOf(cache, work) {
  const lines = [];
  const { log } = console;
  console.log = (line) => lines.push(line);
  const stop = debug(cache);
  try {
    await work(stop);
  } finally {
    stop();
    console.log = log;
  }
  return lines;
}

const withoutLabels = (lines) => lines.map((line) => line.replace(/^tidecache: .+?: /, ''));

everywhere('debug prints each step of a key, and neither a value nor an error', async (given) => {
  const cache = given.open({ name: 'users' });
  const lines = await linesOf(cache, async () => {
    await cache.getOrSet('7', slow(30, 'secret'));
    await cache.get('7');
    await cache.delete('7');
    await cache.getOrSet('7', slow(5, undefined));
    await assert.rejects(cache.getOrSet('7', slow(12, new Error('secret'))));
  });
  assert.deepEqual(lines, [
    'tidecache: users: miss "7"',
    'tidecache: users: load "7" took 30 ms',
    'tidecache: users: store "7"',
    'tidecache: users: hit "7"',
    'tidecache: users: remove "7" (deleted)',
    'tidecache: users: miss "7"',
    'tidecache: users: load "7" took 5 ms',
    'tidecache: users: skip "7" (undefined): the loader returned undefined; ' +
      'return null for a missing row, or see Cache-Status',
    'tidecache: users: miss "7"',
    'tidecache: users: load "7" failed after 12 ms',
  ]);
});

everywhere('debug prints a stale hit, its refresh, and each key of a batch', async ({ a }) => {
  const options = { ttl: 1000, staleWhileRevalidate: '1m' };
  await a.set('a', 1, options);
  await elapse(2000);
  const lines = await linesOf(a, async () => {
    await a.getOrSet('a', slow(20, 2), options);
    await elapse(100);
    await a.getOrSetMany(['b', 'c'], slow(40, { b: 1, c: 1 }));
  });
  assert.deepEqual(withoutLabels(lines.filter((line) => /hit|load/.test(line))).sort(), [
    'hit "a" (stale)',
    'load "a" took 20 ms',
    'load "b" took 40 ms',
    'load "c" took 40 ms',
  ]);
});

everywhere('debug of a namespace prints only its lines, and of the cache all', async (given) => {
  const cache = given.open({ name: 'shop' });
  const [users, teas] = [cache.namespace('users'), cache.namespace('teas')];
  const work = async () => {
    for (const part of [users, teas]) {
      await part.getOrSet('7', slow(1, 'Ada'));
      await part.delete('7');
    }
  };
  const steps = (label, key) =>
    ['miss K', 'load K took 1 ms', 'store K', 'remove K (deleted)'].map(
      (step) => `tidecache: ${label}: ${step.replace('K', `"${key}"`)}`,
    );
  assert.deepEqual(await linesOf(users, work), steps('shop "users"', '7'));
  assert.deepEqual(await linesOf(cache, work), [
    ...steps('shop', 'users:7'),
    ...steps('shop', 'teas:7'),
  ]);
});

everywhere('debug prints nothing once it is stopped, also for a running load', async ({ a }) => {
  const lines = await linesOf(a, async (stop) => {
    const loading = a.getOrSet('k', slow(100, 1));
    await elapse(50);
    stop();
    await loading;
    await a.delete('k');
  });
  assert.deepEqual(withoutLabels(lines), ['miss "k"']);
});

testOn('memory')('debug prints why a TTLCache has removed an entry', async ({ open }) => {
  const cache = open({ maxSize: 1 });
  const lines = await linesOf(cache, async () => {
    await cache.set('a', 1);
    await cache.set('b', 1, 10);
    await elapse(20);
    await cache.get('b');
    await cache.set('c', 1, { tags: ['t'] });
    await cache.invalidateTags('t');
  });
  assert.deepEqual(withoutLabels(lines.filter((line) => line.includes('remove'))), [
    'remove "a" (evicted)',
    'remove "b" (expired)',
    'remove "c" (invalidated)',
  ]);
});

testOn('engine', 'nodes')('debug prints the removals that a client sends', async ({ a }) => {
  const users = a.namespace('users');
  const work = async () => {
    await users.expire('7');
    await a.invalidateTags('x', 'y');
    await a.namespace('teas').clear();
    await users.clear();
    await a.clear();
  };
  const tags = 'remove all with the tags ["x","y"] (invalidated)';
  assert.deepEqual(withoutLabels(await linesOf(a, work)), [
    'remove "users:7" (expired)',
    tags,
    'remove all in "teas:" (cleared)',
    'remove all in "users:" (cleared)',
    'remove all (cleared)',
  ]);
  assert.deepEqual(withoutLabels(await linesOf(users, work)), [
    'remove "7" (expired)',
    tags,
    'remove all (cleared)',
    'remove all (cleared)',
  ]);
});

test('debug keeps a key with control characters on its line', async () => {
  const cache = new TTLCache();
  const lines = await linesOf(cache, () => cache.get('a\n\x1b[2J%s'));
  assert.deepEqual(lines, ['tidecache: cache: miss "a\\n\\u001b[2J%s"']);
});

test('debug throws for what is not one cache', () => {
  const invalid = { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT' };
  assert.throws(() => debug(new Map()), { ...invalid, message: /pass a TTLCache/ });
  assert.throws(() => debug(new TTLCache(), new TTLCache()), { ...invalid, message: /each cache/ });
});
