/** What a cache logs: the start and the end of each outage, and never a key. */
import assert from 'node:assert/strict';
import { inspect } from 'node:util';

import '../../../lib/untracked.mjs';
import { MapRows } from '../../../lib/cluster/map-rows.mjs';
import { cutOff, test } from '../../../lib/cluster/outages.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { elapse, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { slow } from '../../lib/two-clients.mjs';

const { TTLCache } = await load();
const { DistributedCache } = await load('tidecache/cluster');
const { customEngine } = await loadFresh('engine.js');

const [START, END] = ['ERR_CACHE_CONNECTION', 'ERR_CACHE_RECOVERED'];
const codesOf = (logged) => logged.map(({ code }) => code);

/** Returns a cache whose storage can be slow, full or down, and what the cache logs. */
function openStorage(options) {
  const state = { isDown: false, isFull: false, delayMs: 0, logged: [] };
  const travel = async (method) => {
    assert.ok(!state.isDown, 'the storage is down');
    assert.ok(!state.isFull || method !== 'set', 'the storage is full');
    await elapse(state.delayMs);
  };
  const logger = { error: (error) => state.logged.push(error) };
  const engine = customEngine(new MapRows().driver(travel));
  state.cache = new DistributedCache({ engine, logger, whenUnavailable: 'load', ...options });
  return state;
}

/** Lets `count` reads fail, and then one succeed. */
async function outage(storage, count = 1) {
  storage.isDown = true;
  for (let at = 0; at < count; at++) await storage.cache.get('k');
  storage.isDown = false;
  await storage.cache.get('k');
}

virtualTest('the start and the end of each outage are logged, also within a minute', async () => {
  const storage = openStorage({ name: 'shop' });
  await outage(storage, 5);
  await outage(storage);
  assert.deepEqual(codesOf(storage.logged), [START, END, START, END]);
  assert.equal(storage.logged[1].message, 'shop: the backend answers again, after 5 failed calls');
});

virtualTest('a backend that fails after the timeout of a load is not called a loader', async () => {
  const storage = openStorage({ whenUnavailable: 'fail' });
  const errors = [];
  storage.cache.on('error', ({ error }) => errors.push(error));
  await storage.cache.connect();
  storage.delayMs = 5000;
  const call = storage.cache.getOrSet('k', assert.fail, { timeout: 300 });
  await assert.rejects(call, { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  await elapse(2000);
  assert.deepEqual(codesOf(errors), ['ERR_CACHE_CONNECTION']);
  assert.match(errors[0].message, /the backend has failed a load in the background/);
});

virtualTest("a late loader that throws another cache's error starts no outage", async () => {
  const [storage, other] = [openStorage(), openStorage({ whenUnavailable: 'fail' })];
  other.isDown = true;
  const loader = () => elapse(500).then(() => other.cache.get('k'));
  const call = storage.cache.getOrSet('k', loader, { timeout: 300 });
  await assert.rejects(call, { code: 'ERR_CACHE_LOAD_TIMEOUT' });
  await elapse(2000);
  assert.deepEqual(codesOf(storage.logged), ['ERR_CACHE_CALLBACK']);
});

virtualTest('a slow loader does not use up the line of an outage', async () => {
  const storage = openStorage();
  const loader = async () => {
    await elapse(190);
    storage.delayMs = 50;
    return 'v';
  };
  assert.equal(await storage.cache.getOrSet('slow', loader, { timeout: 220 }), 'v');
  await elapse(1000);
  await outage(storage);
  assert.deepEqual(codesOf(storage.logged), ['ERR_CACHE_LOAD_TIMEOUT', START, END]);
});

virtualTest('a backend that fails and answers in turn does not flood the log', async () => {
  const storage = openStorage();
  for (let at = 0; at < 90; at++) await outage(storage).then(() => elapse(1000));
  const brief = [START, END, START, END, START, END];
  assert.deepEqual(codesOf(storage.logged), [...brief, START, START]);
  storage.logged.length = 0;
  await elapse(10_000);
  await storage.cache.get('k');
  await elapse(60_000);
  await outage(storage);
  assert.deepEqual(codesOf(storage.logged), [END, START, END]);
});

virtualTest('a read does not end an outage of writes, nor hide one of reads', async () => {
  const storage = openStorage();
  const loadSome = async () => {
    for (let at = 0; at < 15; at++) await storage.cache.getOrSet('k', slow(1000, 'v'), 1);
  };
  storage.isFull = true;
  await loadSome();
  assert.deepEqual(codesOf(storage.logged), [START]);
  await outage(storage);
  await loadSome();
  storage.isFull = false;
  await loadSome();
  assert.deepEqual(codesOf(storage.logged), [START, START, END, START, END]);
});

virtualTest('with a listener of errors, only the start and the end are logged', async () => {
  const storage = openStorage();
  const events = [];
  storage.cache.on('error', ({ error }) => events.push(error));
  storage.isDown = true;
  await storage.cache.get('k');
  await elapse(61_000);
  await outage(storage);
  assert.deepEqual(codesOf(events), [START, START]);
  assert.deepEqual(codesOf(storage.logged), [START, END]);
});

for (const [name, call] of Object.entries({
  get: (cache) => cache.get('k'),
  getOrSet: (cache) => cache.getOrSet('k', () => 1),
  getOrSetMany: (cache) => cache.getOrSetMany(['k'], () => ({ k: 1 })),
  set: (cache) => cache.set('k', 1),
  delete: (cache) => cache.delete('k'),
})) {
  virtualTest(`an outage in which ${name} rejects is logged at its start and end`, async () => {
    const storage = openStorage({ whenUnavailable: undefined });
    storage.isDown = true;
    await assert.rejects(call(storage.cache), { code: START });
    await elapse(61_000);
    await assert.rejects(call(storage.cache), { code: START });
    storage.isDown = false;
    await elapse(5000);
    await call(storage.cache);
    assert.deepEqual(codesOf(storage.logged), [START, END]);
  });
}

test('the end of an outage is logged without a further call', async ({ open, logged }) => {
  const network = await open();
  await cutOff(network);
  await network.reconnect();
  await elapse(3000);
  assert.deepEqual(codesOf(logged), ['ERR_CACHE_QUORUM', END]);
});

const KEY = 'hunter2';

/** Calls that fail with either class of cache, or log a failure. */
const FAILURES = [
  (cache) => cache.getOrThrow(KEY),
  (cache) => cache.set(KEY, undefined),
  (cache) => cache.set(KEY, [() => 1]),
  (cache) => cache.set('k', 1, { tags: KEY }),
  (cache) => cache.get(Symbol(KEY)),
  (cache) => cache.getMany(KEY),
  (cache) => cache.getOrSet(KEY, slow(100, 1), { timeout: 10 }),
  (cache) => cache.getOrSetMany(['k'], (_, { of }) => of(KEY)),
  async (cache) => {
    await cache.set(`${KEY} stale`, 1, { staleIfError: '1h' });
    await cache.expire(`${KEY} stale`);
    await cache.getOrSet(`${KEY} stale`, slow(1, new Error('no row')));
  },
];

/** Asserts that each call rejects or logs, and that neither shows the key. */
async function assertHidden(cache, logged, calls) {
  for (const call of calls) {
    await call(cache).catch((error) => logged.push(error));
    assert.notEqual(logged.length, 0, `${call}`);
    assert.doesNotMatch(inspect(logged.splice(0), { depth: Infinity }), new RegExp(KEY));
  }
}

test('no error or log of a DistributedCache shows a key', async ({ open, logged }) => {
  const network = await open();
  await assertHidden(network.cache, logged, [
    ...FAILURES,
    (cache) => cache.get(`\uFFFFtidecache:${KEY}`),
    (cache) => cache.set(`${KEY}\uFFFF#sha256:${'0'.repeat(64)}`, 1),
    (cache) => cache.set(KEY, 'x'.repeat(2 ** 21)),
    async (cache) => cache.namespace(KEY.repeat(100)),
  ]);
  network.pause();
  await assertHidden(network.cache, logged, [
    (cache) => cache.get(KEY),
    (cache) => cache.delete(KEY, { whenUnavailable: 'fail' }),
  ]);
});

virtualTest('no error or log of a TTLCache shows a key', async () => {
  const logged = [];
  const logger = { error: (error) => logged.push(error) };
  const weigh = (value) => (value === 'heavy' ? -1 : 1);
  await assertHidden(new TTLCache({ logger, clone: true, maxWeight: 99, weigh }), logged, [
    ...FAILURES,
    (cache) => cache.set(KEY, 'heavy'),
    (cache) => cache.set(KEY, 'text').then(() => cache.increment(KEY)),
    (cache) =>
      cache.transaction(async (own) => {
        await own.get(KEY);
        await cache.set(KEY, 'other');
        await own.set(KEY, 'mine');
      }),
  ]);
});
