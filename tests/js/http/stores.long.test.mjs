/** Limits, purging and precaching of `tidecache/http`, in memory and in files. */
import assert from 'node:assert/strict';
import { linkSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import '../../lib/untracked.mjs';
import { load } from '../../lib/package.mjs';
import { amount, longer, Random, seeds } from '../../lib/random.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { CacheFirst, createCache, HttpSemantics } = await load('tidecache/http');

/** Creates a temporary folder that is deleted after the test. */
async function folder(t) {
  const made = await mkdtemp(path.join(tmpdir(), 'tidecache-http-'));
  t.after(() => rm(made, { recursive: true, force: true }));
  return made;
}

/** Resolves with the names of the body files of the default cache. */
const bodiesOf = async (directory) =>
  readdir(path.join(directory, encodeURIComponent('tidecache/default'), 'bodies'));

test('thousands of responses never weigh more than maxBytes', async () => {
  const maxBytes = 400_000;
  const chance = new Random(seeds(1)[0]);
  // A fake network, because these many requests test the index and not the sockets.
  const network = async (request) => {
    const size = Math.floor(chance.next() ** 4 * 20_000);
    const headers = { 'cache-control': 'max-age=600', date: new Date().toUTCString() };
    return new Response(request.url.padEnd(size, '.'), { headers });
  };
  const cache = createCache({ storage: 'memory', maxBytes });
  const get = cache.fetch(network);
  let most = 0;
  for (let at = 0; at < amount(1_000, longer(3_000, 10_000)); at += 10) {
    const ask = async () => {
      const url = `http://origin.test/${Math.floor(chance.next() ** 2 * 4_000)}`;
      const text = await (await get(url)).text();
      assert.ok(text.startsWith(url));
    };
    await Promise.all(Array.from({ length: 10 }, ask));
    most = Math.max(most, cache.stats().bytes);
    assert.ok(cache.stats().bytes <= maxBytes);
  }
  const { hits, evictions } = cache.stats();
  const seen = JSON.stringify({ hits, evictions, most });
  const least = amount(50, longer(150, 500));
  assert.ok(hits > least && evictions > least && most > maxBytes * 0.9, seen);
});

test('the oldest entries make room where maxEntries is reached', async () => {
  const network = async () => new Response('x', { headers: { 'cache-control': 'max-age=60' } });
  const cache = createCache({ storage: 'memory', maxEntries: 3, evictionPolicy: 'lru' });
  const get = cache.fetch(network, new CacheFirst());
  for (let at = 0; at < 5; at++) {
    await (await get(`http://origin.test/${at}`)).text();
    await cache.settled();
  }
  assert.deepEqual([cache.stats().entries, cache.stats().evictions], [3, 2]);
});

test('a response that is longer than maxBytes passes and is not stored', async (t) => {
  const origin = await startOrigin(t, (request, response) => {
    const headers = { 'cache-control': 'max-age=60' };
    const isTold = request.url === '/told';
    reply(response, { ...headers, ...(isTold && { 'content-length': 5_000 }) }, 'x'.repeat(5_000));
  });
  const cache = createCache({ storage: 'memory', maxBytes: 4_000 });
  const get = cache.fetch(fetch);
  for (const path of ['/told', '/streamed']) {
    assert.equal((await (await get(origin.url + path)).text()).length, 5_000);
    await cache.settled();
  }
  assert.deepEqual([cache.stats().entries, cache.stats().refused], [0, 2]);
});

test('purge removes by URL, prefix and tag', async (t) => {
  const origin = await startOrigin(t, (_, response, { pathname }) =>
    reply(response, { 'cache-control': 'max-age=60', 'cache-tag': `all, ${pathname.slice(1)}` }),
  );
  const cache = createCache({ storage: 'memory' });
  const fill = () => cache.warm(['/a', '/b', '/b/c', '/d'].map((one) => origin.url + one));
  assert.equal(await fill(), 4);
  assert.equal(await cache.purge({ url: `${origin.url}/a` }), 1);
  assert.equal(await cache.purge({ prefix: `${origin.url}/b` }), 2);
  assert.equal(await cache.purge({ tag: 'b' }), 0);
  assert.equal(await cache.purge({ tag: 'd' }), 1);
  await fill();
  assert.equal(await cache.purge({ tag: 'all' }), 4);
  assert.equal(cache.stats().bytes, 0);
  const tagged = new HttpSemantics({ tags: ['mine'] });
  await cache.warm([`${origin.url}/a`], tagged);
  assert.equal(await cache.purge({ tag: 'mine' }), 1);
});

test('ignoreSearch: purge finds a response by its URL without the query', async () => {
  const cache = createCache({ storage: 'memory' });
  const strategy = new CacheFirst({ matchOptions: { ignoreSearch: true } });
  const get = cache.fetch(async () => new Response('x'), strategy);
  await (await get('http://origin.test/a?from=mail')).text();
  await cache.settled();
  assert.equal(await cache.purge({ url: 'http://origin.test/a' }), 1);
});

test('a precache fetches each version once, serves it, and prunes the others', async (t) => {
  let text = 'one';
  const origin = await startOrigin(t, (_, response, { pathname }) =>
    reply(response, { 'cache-control': 'no-cache' }, text, pathname === '/gone' ? 404 : 200),
  );
  const directory = await folder(t);
  const url = `${origin.url}/index.html`;
  const open = () => createCache({ storage: { directory } });
  const old = open();
  assert.deepEqual(await old.precache([{ url, revision: '1' }]), { updated: 1, kept: 0 });
  assert.deepEqual(await old.precache([{ url, revision: '1' }]), { updated: 0, kept: 1 });
  const visit = async (cache, path) =>
    (await cache.handler()(new Request(origin.url + path))).text();
  assert.equal(await visit(old, '/?utm_source=x#top'), 'one');
  text = 'two';
  assert.equal(await visit(old, '/'), 'one');
  await old.close();
  const next = open();
  assert.deepEqual(await next.precache([{ url, revision: '2' }]), { updated: 1, kept: 0 });
  assert.equal(await visit(next, '/'), 'two');
  assert.equal(await next.prunePrecache(), 1);
  assert.equal(await visit(next, '/index.html'), 'two');
  assert.equal(origin.asked.length, 2);
  const bad = next.precache([{ url: `${origin.url}/gone`, revision: null }]);
  await assert.rejects(bad, /gone was not stored \(status 404\)/);
});

test('responses survive a restart, and orphaned files are removed', async (t) => {
  const origin = await startOrigin(t, (_, response, { pathname }) =>
    reply(response, { 'cache-control': 'max-age=60' }, pathname.padEnd(200_000, '.')),
  );
  const directory = await folder(t);
  const open = () => createCache({ storage: { directory } });
  const before = open();
  const urls = ['/a', '/b', '/c'].map((one) => origin.url + one);
  assert.equal(await before.warm(urls.values()), 3);
  const [lost] = await bodiesOf(directory);
  await before.close();
  const inside = path.join(directory, encodeURIComponent('tidecache/default'));
  await rm(path.join(inside, 'bodies', lost));
  await writeFile(path.join(inside, 'bodies/1-2-orphan'), 'half');
  const journal = path.join(inside, 'journal.ndjson');
  await writeFile(journal, `${await readFile(journal, 'utf8')}{"put":{"id":"torn`);
  const after = open();
  const get = after.fetch(fetch);
  for (const one of ['/a', '/b', '/c']) {
    const body = await (await get(origin.url + one)).text();
    assert.equal(body, one.padEnd(200_000, '.'));
  }
  await after.settled();
  assert.equal(origin.asked.length, 4, 'only the lost one was asked for again');
  const names = await bodiesOf(directory);
  assert.ok(names.length === 3 && !names.includes('1-2-orphan'));
});

test('a user who signs out after a restart leaves nothing in the files', async (t) => {
  const directory = await folder(t);
  const open = () => createCache({ storage: { directory }, partition: () => 'ann' });
  const network = async () => new Response('private', { headers: { 'x-secret': 'of ann' } });
  const before = open();
  const strategy = new CacheFirst({ cacheName: 'mail' });
  await (await before.fetch(network, strategy)('http://origin.test/inbox')).text();
  await before.close();
  const after = open();
  assert.equal(await after.clearPartition('ann'), 1);
  const inside = path.join(directory, encodeURIComponent('tidecache/mail'));
  assert.deepEqual(await readdir(path.join(inside, 'bodies')), []);
  assert.equal(await readFile(path.join(inside, 'journal.ndjson'), 'utf8'), '');
});

test('a purge leaves the caches of another name alone, however that begins', async (t) => {
  const storage = { directory: await folder(t) };
  const network = async () => new Response('kept', { headers: { 'cache-control': 'max-age=60' } });
  const other = createCache({ storage, name: 'app/admin' });
  await (await other.fetch(network)('http://origin.test/')).text();
  await other.settled();
  const cache = createCache({ storage, name: 'app' });
  assert.equal(await cache.purge({ prefix: 'http://origin.test/' }), 0);
  assert.equal(await other.purge({ prefix: 'http://origin.test/' }), 1);
});

test('unrelated files in the folder do not disturb the cache', async (t) => {
  const directory = await folder(t);
  await writeFile(path.join(directory, '100%'), '');
  const network = async () => new Response('x', { headers: { 'cache-control': 'max-age=60' } });
  const cache = createCache({ storage: { directory } });
  await (await cache.fetch(network)('http://origin.test/')).text();
  await cache.settled();
  assert.equal(await cache.purge({ url: 'http://origin.test/' }), 1);
});

test('foreign journal lines and folders are ignored, and reported once', async (t) => {
  const directory = await folder(t);
  const events = [];
  const on = ({ type, reason }) => type === 'error' && events.push(reason);
  const network = async () => new Response('x', { headers: { 'cache-control': 'max-age=60' } });
  const open = () => createCache({ storage: { directory }, on });
  const first = open();
  for (const name of ['a', 'b']) await first.fetch(network)(`http://origin.test/${name}`);
  await first.close();
  const inside = path.join(directory, encodeURIComponent('tidecache/default'));
  const journal = path.join(inside, 'journal.ndjson');
  const lines = await readFile(journal, 'utf8');
  const renamed = lines.split('\n')[0].replace('"headers"', '"head"');
  await writeFile(journal, `null\n7\n${renamed}\n{"put":{}}\n${lines}`);
  await mkdir(path.join(inside, 'bodies', '@eaDir'));
  await writeFile(path.join(inside, 'bodies', '.DS_Store'), '');
  const second = open();
  const get = second.fetch(() => assert.fail('it is stored'));
  for (const name of ['a', 'b']) {
    assert.equal(await (await get(`http://origin.test/${name}`)).text(), 'x');
  }
  assert.equal(events.length, 1);
  assert.match(events[0], /6 lines or files .* are ignored/);
  const more = second.fetch(network);
  await (await more('http://origin.test/c')).text();
  await second.close();
  const stored = await open().fetch(() => assert.fail('it is stored'))('http://origin.test/c');
  assert.equal(await stored.text(), 'x');
});

test('a body file that was deleted or truncated is a miss', async (t) => {
  const origin = await startOrigin(t, (_, response) =>
    reply(response, { 'cache-control': 'max-age=60' }, 'whole body'),
  );
  const directory = await folder(t);
  const cache = createCache({ storage: { directory } });
  const get = cache.fetch(fetch);
  const bodies = path.join(directory, encodeURIComponent('tidecache/default'), 'bodies');
  for (const harm of [(file) => rm(file), (file) => writeFile(file, 'who')]) {
    await cache.warm([origin.url]);
    for (const name of await bodiesOf(directory)) await harm(path.join(bodies, name));
    assert.equal(await (await get(origin.url)).text(), 'whole body');
    await cache.settled();
  }
});

test('a range request is served from a part of the body file', async (t) => {
  const body = Buffer.alloc(500_000).map((_, at) => at % 251);
  const origin = await startOrigin(t, (_, response) =>
    reply(response, { 'cache-control': 'max-age=60' }, body),
  );
  const cache = createCache({ storage: { directory: await folder(t) } });
  await cache.warm([origin.url]);
  const get = cache.fetch(fetch);
  const part = await get(origin.url, { headers: { range: 'bytes=100000-299999' } });
  assert.equal(part.status, 206);
  assert.deepEqual(Buffer.from(await part.arrayBuffer()), body.subarray(100_000, 300_000));
});

test('a folder that cannot be made leaves a cache in memory, and an event', async (t) => {
  const origin = await startOrigin(t, (_, response) =>
    reply(response, { 'cache-control': 'max-age=60' }),
  );
  const directory = path.join(await folder(t), 'file');
  await writeFile(directory, '');
  const errors = [];
  const on = ({ type, error }) => type === 'error' && errors.push(error.code);
  const cache = createCache({ storage: { directory }, on });
  assert.equal(await cache.warm([origin.url]), 1);
  assert.deepEqual(errors, ['ENOTDIR']);
});

test('a running cache compacts its journal, and loses nothing', async (t) => {
  const directory = await folder(t);
  const open = () => createCache({ storage: { directory }, maxEntries: 10, evictionPolicy: 'lru' });
  const network = async () => new Response('x', { headers: { 'cache-control': 'max-age=600' } });
  const store = async (cache, name) => {
    await (await cache.fetch(network)(`http://origin.test/${name}`)).text();
    await cache.close();
  };
  await store(open(), 'first');
  const inside = path.join(directory, encodeURIComponent('tidecache/default'));
  const journal = path.join(inside, 'journal.ndjson');
  const line = await readFile(journal, 'utf8');
  const [id] = await bodiesOf(directory);
  // A response that is stored and evicted takes two lines; 4,096 are the limit.
  const copies = Array.from({ length: 2_060 }, (_, at) => {
    linkSync(path.join(inside, 'bodies', id), path.join(inside, 'bodies', id + at));
    return line.replace(id, id + at).replaceAll('/first', `/${at}`);
  });
  await writeFile(journal, copies.join(''));
  await store(open(), 'last');
  const lines = (await readFile(journal, 'utf8')).split('\n').length;
  assert.ok(lines < 100, `${lines} lines`);
  assert.equal(await open().purge({ prefix: 'http://origin.test/' }), 10);
});
