/** A closed cache of `tidecache/http` leaves its storage unchanged, and requests still work. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { load } from '../../lib/package.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';
import { deferred } from '../../lib/tools.mjs';

const { createCache, NetworkOnly } = await load('tidecache/http');

const URL_A = 'http://origin.test/a';
const FRESH = { headers: { 'cache-control': 'max-age=60' } };

/** Returns a cache in a temporary folder, and `state`, which reads its file names and journals. */
async function start(t, options) {
  const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-http-'));
  t.after(() => rm(directory, { recursive: true, force: true }));
  const state = async () => {
    const names = (await readdir(directory, { recursive: true })).sort();
    const journals = names.filter((name) => name.endsWith('.ndjson'));
    return [names, await Promise.all(journals.map((name) => readFile(path.join(directory, name))))];
  };
  return { cache: createCache({ storage: { directory }, ...options }), state };
}

test('requests bypass a closed cache, and its files stay unchanged', async (t) => {
  let count = 0;
  const fetch = async () => new Response(`${++count}`, FRESH);
  const { cache, state } = await start(t, { fetch });
  const ask = { fetch: cache.fetch(fetch), handler: cache.handler() };
  const text = async (by, ...given) => (await ask[by](new Request(...given))).text();
  assert.equal(await text('fetch', URL_A), '1');
  await cache.settled();
  assert.equal(await text('handler', URL_A), '1');
  const closing = cache.close();
  assert.equal(await text('fetch', URL_A), '2', 'from the call on');
  await closing;
  const before = await state();
  assert.equal(await text('fetch', URL_A), '3');
  assert.equal(await text('handler', URL_A), '4');
  assert.equal(await text('handler', `${URL_A}/new`), '5');
  assert.equal(await text('handler', URL_A, { method: 'POST' }), '6');
  await cache.close();
  assert.deepEqual(await state(), before);
});

test('a revalidation that ends after close is not stored', async (t) => {
  const { cache, state } = await start(t);
  const answers = [new Response('old', { headers: { 'cache-control': 'no-cache', etag: '"1"' } })];
  const [asked, answered] = [deferred(), deferred()];
  const get = cache.fetch(async () => {
    if (answers.length > 0) {
      return answers.pop();
    }
    asked.resolve();
    return answered.promise;
  });
  await (await get(URL_A)).text();
  await cache.settled();
  const late = get(URL_A);
  await asked.promise;
  await cache.close();
  const before = await state();
  answered.resolve(new Response(null, { status: 304, headers: { etag: '"1"', 'x-new': '1' } }));
  assert.equal(await (await late).text(), 'old');
  await cache.settled();
  assert.deepEqual(await state(), before);
});

test('a response that arrives after close is served in full, and not stored', async (t) => {
  const { cache, state } = await start(t);
  const [asked, answered] = [deferred(), deferred()];
  const get = cache.fetch(() => {
    asked.resolve();
    return answered.promise;
  });
  const late = get(URL_A);
  await asked.promise;
  await cache.close();
  const before = await state();
  answered.resolve(new Response('late', FRESH));
  assert.equal(await (await late).text(), 'late');
  await cache.settled();
  assert.deepEqual(await state(), before);
});

test('an unread body does not block close', async (t) => {
  const { cache } = await start(t);
  const long = new Uint8Array(5 << 20);
  const get = cache.fetch(async () => new Response(long, FRESH));
  const unread = [await get(URL_A), await get(URL_A, { cache: 'reload' })];
  await cache.close();
  for (const response of unread) {
    assert.equal((await response.arrayBuffer()).byteLength, long.length, 'and may read later');
  }
});

test('methods that change a closed cache reject with ERR_CACHE_CLOSED', async (t) => {
  const { cache } = await start(t);
  await cache.close();
  const calls = {
    purge: () => cache.purge({ url: URL_A }),
    clear: () => cache.clear(),
    clearPartition: () => cache.clearPartition('ann'),
    warm: () => cache.warm([URL_A]),
    precache: () => cache.precache([{ url: URL_A, revision: '1' }]),
    prunePrecache: () => cache.prunePrecache(),
  };
  for (const [name, call] of Object.entries(calls)) {
    await assert.rejects(call, { name: 'CacheError', code: 'ERR_CACHE_CLOSED' }, name);
  }
});

test('close waits for a folder that is still being opened', async (t) => {
  const { cache, state } = await start(t);
  await cache.fetch(async () => new Response(null), new NetworkOnly())(URL_A);
  await cache.close();
  const [names] = await state();
  assert.deepEqual(
    names.map((name) => path.basename(name)),
    ['tidecache%2Fdefault', 'bodies', 'journal.ndjson'],
  );
});
