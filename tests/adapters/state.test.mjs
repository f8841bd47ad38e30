/**
 * Caches in a page's reactive state. Vue, MobX and valtio wrap them, and Angular waits for pending
 * timers.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';

import { lastJson, run, write } from '../lib/projects/project.mjs';
import { load, project } from './lib/apps.mjs';

const { TTLCache } = await load('tidecache');
const { LRUCache } = await load('tidecache/lru');
const { DistributedCache } = await load('tidecache/cluster');
const { createCache, CachePolicy } = await load('tidecache/http');

const setAndGet = async (cache) => {
  await cache.set('a', 1);
  return cache.get('a');
};

/** For each kind of object that apps keep in state, a factory and a use of it that returns 1. */
const KEPT = {
  TTLCache: [() => new TTLCache(), setAndGet],
  'a namespace': [() => new TTLCache().namespace('n'), setAndGet],
  'the sync side': [() => new TTLCache().sync, setAndGet],
  'that of a namespace': [() => new TTLCache().namespace('n').sync, setAndGet],
  LRUCache: [() => new LRUCache({ max: 5 }), setAndGet],
  DistributedCache: [
    () => new DistributedCache({ nodes: ['http://127.0.0.1:1'] }),
    async (cache) => (await cache.close(), 1),
  ],
  'a cache of responses': [
    () => createCache({ storage: 'memory' }),
    async (cache) => {
      const response = await cache.fetch(async () => new Response('1'))('http://a.test/');
      return Number(await response.text());
    },
  ],
  CachePolicy: [
    () => new CachePolicy({ url: '/', method: 'GET', headers: {} }, { headers: {} }),
    async (policy) => policy.toObject().v,
  ],
};

const { reactive, readonly, ref } = await load('vue');
const { makeAutoObservable, observable } = await load('mobx');
const { proxy } = await load('valtio/vanilla');

const STATES = {
  "Vue's reactive": (kept) => reactive({ kept }),
  "Vue's ref": (kept) => ({ kept: ref(kept).value }),
  "Vue's readonly": (kept) => readonly({ kept }),
  "MobX's observable": (kept) => observable({ kept }),
  "MobX's makeAutoObservable": (kept) => makeAutoObservable({ kept }),
};

for (const [state, put] of Object.entries(STATES)) {
  for (const [name, [make, use]] of Object.entries(KEPT)) {
    test(`${name} works in ${state}`, async () => {
      assert.equal(await use(put(make()).kept), 1);
    });
  }
}

for (const name of ['TTLCache', 'a namespace', 'LRUCache']) {
  test(`${name} works in valtio's proxy`, async () => {
    const [make, use] = KEPT[name];
    assert.equal(await use(proxy({ kept: make() }).kept), 1);
  });
}

test('the zone.js of Angular sees no pending timer of a cache with entries', async () => {
  await write(project, {
    'zone.mjs': `import 'zone.js';
const { TTLCache } = await import('tidecache');
const { LRUCache } = await import('tidecache/lru');
const pending = [];
const zone = Zone.current.fork({
  name: 'page',
  onScheduleTask(parent, current, target, task) {
    if (task.type === 'macroTask') pending.push(task.source);
    return parent.scheduleTask(target, task);
  },
});
const told = [];
await zone.run(async () => {
  const onEvicted = (key) => told.push([key, Zone.current.name]);
  const cache = new TTLCache({ cleanupInterval: 5, onEvicted });
  await cache.set('a', 1, 5);
  new LRUCache({ ttl: 1000, ttlAutopurge: true }).set('a', 1);
});
while (told.length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
console.log(JSON.stringify({ pending, told }));
`,
  });
  const seen = lastJson(await run(process.execPath, [path.join(project, 'zone.mjs')]));
  // The expiry listener runs in the page's zone, so that Angular renders the page again.
  assert.deepEqual(seen, { pending: [], told: [['a', 'page']] });
});
