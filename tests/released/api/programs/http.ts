/** `tidecache/http`: the response cache with its options, methods and statistics. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { CacheError, createCache, HttpCache, HttpSemantics, init, route } from 'tidecache/http';
import type {
  ByteSize,
  FetchFunction,
  Handler,
  HandlerOptions,
  HttpCacheEvent,
  HttpCacheOptions,
  HttpCacheStats,
  HttpEvictionPolicy,
  PrecacheEntry,
  PrecacheResult,
  PurgeOptions,
  StorageOption,
} from 'tidecache/http';

await init();
// The module is already loaded, so `init` compiles nothing.
await init(new Uint8Array());

/** A mock origin that logs requests. A response's `max-age` is the length of its path. */
const asked: string[] = [];
const origin: FetchFunction = async (input) => {
  const request = new Request(input);
  const { pathname } = new URL(request.url);
  asked.push(pathname);
  const headers = {
    'cache-control': `max-age=${pathname.length}`,
    etag: '"1"',
    'cache-tag': 'all',
  };
  return request.headers.get('if-none-match') === '"1"'
    ? new Response(null, { status: 304, headers })
    : new Response(`body of ${pathname}`, { headers });
};

const events: HttpCacheEvent[] = [];
const clock = { time: Date.now(), now: () => clock.time };
const maxBytes: ByteSize = '5MB';
const evictionPolicy: HttpEvictionPolicy = 'frecency';
const storage: StorageOption = 'memory';
const options: HttpCacheOptions = {
  name: 'app',
  maxBytes,
  maxEntries: 100,
  evictionPolicy,
  shared: false,
  partition: (request) => request.headers.get('x-user') ?? undefined,
  cacheStatus: 'app',
  on: (event) => events.push(event),
  storage,
  targets: ['CDN-Cache-Control'],
  fetch: origin,
  clock: { now: () => clock.time },
};
const cache: HttpCache = createCache(options);
assert.ok(cache instanceof HttpCache);

// Wrapping a custom `fetch`
const cachedFetch = cache.fetch(origin);
const textOf = async (url: string, headers = {}) => {
  const response = await cachedFetch(url, { headers });
  return [await response.text(), response.headers.get('cache-status')?.split(';')[1]];
};
const page = 'http://app.example/page';
assert.deepEqual(await textOf(page), ['body of /page', 'fwd=uri-miss']);
assert.deepEqual(await textOf(page), ['body of /page', 'hit']);
clock.time += 5_000;
assert.deepEqual(await textOf(page), ['body of /page', 'fwd=stale']);
assert.equal((await (await cache.fetch(origin, new HttpSemantics())(page)).text()).length, 13);

// Events and statistics
await cache.settled();
const [first] = events as [HttpCacheEvent];
assert.deepEqual([first.type, first.url, first.cacheName], ['miss', page, 'default']);
assert.deepEqual([typeof first.reason, first.error], ['string', undefined]);
const { bytes, ...stats }: HttpCacheStats = cache.stats();
assert.ok(bytes > 13);
assert.deepEqual(stats, {
  hits: 3,
  staleHits: 0,
  misses: 2,
  revalidations: 1,
  coalesced: 0,
  stored: 1,
  refused: 0,
  evictions: 0,
  errors: 0,
  entries: 1,
  bytesServed: 39,
  hitRate: 0.6,
});

// Removing
await textOf(page, { 'x-user': 'ada' });
assert.equal(await cache.clearPartition('ada'), 1);
const purge: PurgeOptions = { url: page };
assert.equal(await cache.purge(purge), 1);
await textOf(page);
await textOf('http://app.example/other');
assert.equal(await cache.purge({ prefix: 'http://app.example/o' }), 1);
assert.equal(await cache.purge({ tag: 'all' }), 1);
assert.equal(await cache.warm([page, new URL('http://app.example/b')], new HttpSemantics()), 2);
assert.equal(await cache.clear(), 2);

// Precaching and routes
const files: PrecacheEntry[] = [{ url: 'http://app.example/app.js', revision: '7' }];
const precached: PrecacheResult = await cache.precache(files);
assert.deepEqual([precached.updated, precached.kept], [1, 0]);
assert.deepEqual({ ...(await cache.precache(files)) }, { updated: 0, kept: 1 });
assert.equal(await cache.prunePrecache(), 0);
const handling: HandlerOptions = {
  routes: [route('http://app.example/api/*', new HttpSemantics({ cacheName: 'api' }))],
  fallback: async () => new Response('fallback'),
  networkTimeoutSeconds: 60,
};
const handler: Handler = cache.handler(handling);
const ask = async (name: string) => {
  return (await handler(new Request(`http://app.example${name}`))).text();
};
asked.length = 0;
assert.equal(await ask('/app.js'), 'body of /app.js');
assert.equal(await ask('/api/a'), 'body of /api/a');
assert.equal(await ask('/elsewhere'), 'fallback');
assert.deepEqual(asked, ['/api/a']);

// Closing
await cache.close();
await assert.rejects(cache.clear(), (error) => {
  return error instanceof CacheError && error.code === 'ERR_CACHE_CLOSED';
});
assert.throws(() => createCache({ maxBytes: -1 }), { code: 'ERR_CACHE_INVALID_ARGUMENT' });

// File storage
const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-http-'));
for (const hits of [0, 1]) {
  const kept = new HttpCache({ storage: { directory }, cacheStatus: false, shared: true });
  const response = await kept.fetch(origin)('http://app.example/long-path');
  assert.equal(await response.text(), 'body of /long-path');
  assert.equal(response.headers.get('cache-status'), null);
  assert.equal(kept.stats().hits, hits);
  await kept[Symbol.asyncDispose]();
}
await rm(directory, { recursive: true });
