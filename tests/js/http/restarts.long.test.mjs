/**
 * Eviction in a service worker, which starts anew for each visit. A simulation replays the visits
 * of one user over many deployments, and compares the hits with those of a plain LRU cache.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import '../../lib/untracked.mjs';
import { packageFile } from '../../lib/package.mjs';
import { amount, forSeeds } from '../../lib/random.mjs';
import { loadSource } from '../../lib/source.mjs';
import { virtualTest } from '../../lib/time/virtual-time.mjs';
import { onDevice } from '../lib/faults.mjs';

const importFile = (name) => import(pathToFileURL(packageFile(name)));
const full = await importFile('http-browser.js');
const lite = await importFile('http-lite.js');
const { Records } = await loadSource('http/storage/records.ts');

const MAX_ENTRIES = 20;

const workerTest = (name, work) => virtualTest(name, () => onDevice('worker', work));

/** Starts a cache, requests `names` in order, and closes it. Resolves with the number of hits. */
async function visit(http, options, names, bytes = 1) {
  const cache = http.createCache(options);
  const get = cache.fetch(async () => new Response('x'.repeat(bytes)), new http.CacheFirst());
  for (const name of names) {
    await (await get(`http://origin.test/${name}`)).text();
    await cache.settled();
  }
  await cache.close();
  return cache.stats().hits;
}

/**
 * Returns the requests of each visit over 30 deployments. A deployment renames the share `changed`
 * of the chunks, and a visit loads the share `loaded`.
 */
function deployments(chance, { chunks, changed = 1, loaded = 1 }) {
  const visits = [];
  let names = Array.from({ length: chunks }, (_, chunk) => `${chunk}-first`);
  for (let version = 0; version < 30; version++) {
    names = names.map((name, chunk) => (chance.happens(changed) ? `${chunk}-${version}` : name));
    for (let count = 0; count < 10; count++) {
      visits.push(names.filter(() => chance.happens(loaded)));
    }
  }
  return visits;
}

/** Returns visits of ten requests for 1,000 images, whose popularity follows Zipf's law. */
function gallery(chance) {
  const draw = () => `image${Math.floor(1_000 ** chance.next())}`;
  return Array.from({ length: 300 }, () => Array.from({ length: 10 }, draw));
}

/** Replays visits on the records of a cache. Like a worker, each starts from the stored hints. */
function hitsWithRestarts(visits) {
  const limits = { maxBytes: 1e6, maxEntries: MAX_ENTRIES, policy: 'frecency' };
  let stored = { all: [], hints: '' };
  let hits = 0;
  for (const names of visits) {
    const records = new Records(limits, () => undefined);
    for (const record of stored.all) records.add(record, 1);
    records.restore(stored.hints);
    for (const name of names) {
      const [found] = records.find(name);
      if (found === undefined) {
        records.add({ id: name, key: name, variant: '' }, 1);
      } else {
        records.touch(found);
        hits++;
      }
    }
    stored = { all: records.all(), hints: records.hints() };
  }
  return hits;
}

function hitsOfLru(requests) {
  const held = new Set();
  let hits = 0;
  for (const name of requests) {
    if (held.delete(name)) hits++;
    held.add(name);
    if (held.size > MAX_ENTRIES) held.delete(held.values().next().value);
  }
  return hits;
}

for (const [what, visitsOf] of Object.entries({
  'deployments of 5 chunks': (chance) => deployments(chance, { chunks: 5 }),
  'deployments of 20 chunks': (chance) => deployments(chance, { chunks: 20 }),
  'visits that load half of 14 chunks': (chance) =>
    deployments(chance, { chunks: 14, loaded: 0.5 }),
  'deployments that change half of 15': (chance) =>
    deployments(chance, { chunks: 15, changed: 0.5 }),
  'images of constant popularity': gallery,
})) {
  test(`frecency is at most two points below LRU for ${what}`, (t) =>
    forSeeds(amount(1, 3), (chance, seed) => {
      const visits = visitsOf(chance);
      const requests = visits.flat();
      const own = (100 * hitsWithRestarts(visits)) / requests.length;
      const lru = (100 * hitsOfLru(requests)) / requests.length;
      const figures = `${own.toFixed(1)} % hits, and LRU ${lru.toFixed(1)} %`;
      t.diagnostic(`SEED=${seed}: ${figures}`);
      assert.ok(own >= lru - 2, figures);
    }));
}

const chunksOf = (version) => Array.from('abc', (name) => name + version);
const repeated = (names, times) => Array(times).fill(names).flat();

for (const [entry, http] of Object.entries({ full, lite })) {
  workerTest(`${entry}: one visit stores the chunks of a new version in a full route`, async () => {
    const options = { maxEntries: 3 };
    await visit(http, options, repeated(chunksOf(1), 8));
    await visit(http, options, chunksOf(2));
    assert.equal(await visit(http, options, chunksOf(2)), 3);
  });

  workerTest(`${entry}: large responses of a new version replace popular old ones`, async () => {
    const options = { maxBytes: 100_000 };
    await visit(http, options, repeated(chunksOf(1), 8), 30_000);
    await visit(http, options, chunksOf(2), 30_000);
    assert.equal(await visit(http, options, chunksOf(2), 30_000), 3);
  });
}

workerTest('a response that each visit uses outlasts the many that are used once', async () => {
  const options = { maxEntries: 3 };
  await visit(lite, options, repeated(['logo'], 4));
  for (const version of [1, 2, 3]) {
    assert.equal(await visit(lite, options, ['logo', ...chunksOf(version)]), 1);
  }
});

workerTest('lfu keeps its use counts over visits that do not use a response', async () => {
  const options = { maxEntries: 2, evictionPolicy: 'lfu' };
  await visit(lite, options, ['logo', 'logo']);
  for (const version of [1, 2, 3]) await visit(lite, options, chunksOf(version));
  assert.equal(await visit(lite, options, ['logo']), 1);
});

virtualTest('popular responses stay if a strategy lowers maxEntries later', async () => {
  const cache = full.createCache({ storage: 'memory' });
  const ask = async (options, names) => {
    const get = cache.fetch(async () => new Response('x'), new full.CacheFirst(options));
    await cache.settled();
    const before = cache.stats().hits;
    for (const name of names) {
      await (await get(`http://origin.test/${name}`)).text();
      await cache.settled();
    }
    return cache.stats().hits - before;
  };
  await ask({}, repeated(['logo'], 16));
  assert.equal(await ask({ maxEntries: 3 }, [...chunksOf(1), 'logo']), 1);
  await cache.close();
});
