/**
 * A random program gets the same results, loader calls, events and statistics from a `TTLCache` as
 * from clients of each backend, which alternate in making the calls. Comments that begin with
 * "Difference" mark the exceptions, which docs/distributed/overview.md and the doc comments list.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';

import '../../lib/untracked.mjs';
import { TTLCache, withCache } from '../../../pkg/index.js';
import { keysOf } from '../../lib/cluster/listed-rows.mjs';
import { forSeeds, longer, told } from '../../lib/random.mjs';
import { letTimePass, until } from '../../lib/wait.mjs';
import { BACKENDS, KINDS, startServers, stopServers, TODAY } from '../lib/backends.mjs';
import { Clients } from '../lib/clients.mjs';
import { canList, checkOnlyLive, checkPages, checkPrefixes } from '../lib/listing.mjs';

before(startServers);
after(stopServers);

const KEYS = ['a', 'b', 'c'];
const TAGS = ['x', 'y', 'ü'];
const LONG_KEY = `a${'語'.repeat(400)}`;
const LONG_TAG = 't'.repeat(600);
const PATHS = [[], [], ['n'], ['n', 'm']];
const DEFAULTS = { n: undefined, m: { tags: ['y'], staleIfError: '1h' } };
const WINDOWS = [
  {},
  { staleWhileRevalidate: '1h' },
  { staleIfError: '1h' },
  { staleWhileRevalidate: '1h', staleIfError: '2h' },
];
const OF_LOADS = [
  ...[{}, {}, {}, { refreshAhead: 0.9 }, { softTimeout: '1h' }, { staleWhileRevalidate: 0 }],
  ...[{ ttl: () => '2h' }, { shouldCache: () => false }],
];
const OUTCOMES = ['value', 'value', 'value', 'tagged', 'error', 'error', 'undefined', 'skipped'];
const COUNTERS = ['hits', 'misses', 'staleHits', 'loads', 'loadErrors'];

/** Returns the arguments of one call. */
function draw(random, value) {
  const how = { tags: TAGS.filter(() => random.happens(0.3)), ...random.pick(WINDOWS) };
  return {
    value,
    how,
    loadHow: { ...how, ...random.pick(OF_LOADS) },
    path: random.pick(PATHS),
    key: random.pick(KEYS),
    keys: KEYS.filter(() => random.happens(0.7)),
    tag: random.pick(TAGS),
    outcome: random.pick(OUTCOMES),
  };
}

/** Returns the loader of a call, which logs its arguments. */
function loaderOf({ outcome, tag, value, log }) {
  return ({ key, stale, background, setOptions, skip }) => {
    log.push(JSON.stringify(['loader', key, stale?.value, stale?.state, background]));
    if (outcome === 'error') throw new Error('the origin is down');
    if (outcome === 'tagged') setOptions({ tags: [tag] });
    if (outcome === 'skipped') skip();
    return outcome === 'undefined' ? undefined : value;
  };
}

function getOrSetMany(cache, call) {
  const loader = (missing, { of }) => {
    call.log.push(`batch ${missing}`);
    return missing.map((key) => [key, loaderOf(call)(of(key))]);
  };
  return cache.getOrSetMany(call.keys, loader, call.loadHow).then((values) => [...values]);
}

async function getEntry(cache, { key, value }) {
  const entry = await cache.getEntry(key, { allowStale: value % 4 > 0 });
  // Difference: a long tag is shown as its hash.
  const tags = entry?.tags.map((tag) => (tag.startsWith('#sha256:') ? LONG_TAG : tag));
  const hours = Math.round(Math.abs(entry?.expiresAt - Date.now()) / 3_600_000);
  return entry && [entry.key, entry.value, entry.state, tags.toSorted(), hours];
}

async function compareAndSet(cache, { key, value, how, outcome }) {
  const entry = await cache.getEntry(key, { allowStale: true });
  if (outcome === 'error') await cache.set(key, 'in between');
  return cache.compareAndSet(key, entry?.version, value, { ...how, ttl: '2h' });
}

function wrapped(cache, { value, how }) {
  return withCache(cache, async () => value, { keyPrefix: 'f:', key: (id) => id, ...how })('c');
}

/** The calls by name, with their weights. */
const CALLS = {
  get: [2, (cache, { key }) => cache.get(key, 'default')],
  getOrThrow: [1, (cache, { key }) => cache.getOrThrow(key)],
  getMany: [1, async (cache, { keys }) => [...(await cache.getMany(keys, 'default'))]],
  has: [1, (cache, { key }) => cache.has(key)],
  getEntry: [4, getEntry],
  set: [2, (cache, { key, value, how }) => cache.set(key, value, how)],
  setMany: [1, (cache, { value, how }) => cache.setMany({ a: value, b: null }, how)],
  // Difference: on nodes, `touch` never shortens a TTL.
  touch: [2, (cache, { key }) => cache.touch(key, '3h')],
  // Difference: `expire`, like `delete`, also returns true for the result of a wrapped function.
  // Only the key `c` has one.
  expire: [9, async (cache, { key }) => (await cache.expire(key)) || key === 'c'],
  load: [12, (cache, call) => cache.getOrSetEntry(call.key, loaderOf(call), call.loadHow)],
  getOrSetMany: [4, getOrSetMany],
  withCache: [2, wrapped],
  // Difference: a distributed `delete` returns true for stale and invalidated entries too.
  delete: [1, async (cache, { key }) => (await cache.has(key)) <= (await cache.delete(key))],
  // Difference: a distributed `invalidateTags` counts tags, not entries.
  invalidateTags: [2, async (cache, { tag }) => typeof (await cache.invalidateTags(tag))],
  clear: [1, async (cache, { path }) => path.length > 0 && cache.clear()],
};

/** Difference: only engines support conditional writes. */
const CONDITIONS = {
  ifAbsent: [2, (cache, { key, value, how }) => cache.set(key, value, { ...how, ifAbsent: true })],
  compareAndSet: [2, compareAndSet],
};

const USUAL = { draw, calls: CALLS };

/** Draws a call that may have `fresh`, a long key or tag, or a value of 2 MB. */
function drawUnlimited(random, at) {
  const call = draw(random, random.happens(0.15) ? `${at}`.padEnd(2_000_000) : at);
  const fresh = random.happens(0.3);
  // Difference: `fresh` leaves a wrapped function's result in place, which only `c` has.
  const keyOf = (key) => ({ a: 'a', b: LONG_KEY, c: fresh ? 'd' : 'c' })[key];
  const tagOf = (tag) => (tag === 'ü' ? LONG_TAG : tag);
  const tags = call.how.tags.map(tagOf);
  return {
    ...call,
    how: { ...call.how, tags },
    loadHow: { ...call.loadHow, tags, fresh },
    key: keyOf(call.key),
    keys: call.keys.map(keyOf),
    tag: tagOf(call.tag),
    prefix: random.pick(['', '', 'a', 'a語', 'f:', '*']),
  };
}

async function listKeys(cache, { prefix }) {
  // Skip the key `first N`, which each cache has loaded during the set-up.
  const keys = (await keysOf(cache, { prefix })).filter((key) => !key.startsWith('first'));
  // Difference: a long key is listed in its shortened form, so compare only its start.
  return Promise.all(keys.map(async (key) => [key.slice(0, 9), (await cache.getEntry(key)).value]));
}

const roomy = (name) => [name, (given) => TODAY[name]({ ...given, maxValueBytes: '3MB' })];

/** The program for backends that have `keys` and `maxValueBytes`. */
const UNLIMITED = {
  draw: drawUnlimited,
  calls: { ...CALLS, keys: [8, listKeys] },
  api: {
    ...TODAY,
    ...Object.fromEntries(['redisEngine', 'sqliteEngine', 'postgresEngine'].map(roomy)),
  },
};

const viewOf = (root, path) =>
  path.reduce((outer, name) => outer.namespace(name, DEFAULTS[name]), root);

/** Makes a call, and resolves with all that a program can see of it. */
async function observe(root, run, call, settled) {
  const cache = viewOf(root, call.path);
  const log = [];
  const stops = [root, cache].flatMap((source, at) => {
    source.resetStats();
    // Difference: there is no event `remove`, and `set` has no version.
    return ['hit', 'miss', 'set', 'refresh', 'error'].map((event) =>
      source.on(event, ({ key, state, error }) => {
        log.push(JSON.stringify([event, at, key, state, error?.code, error?.cause.message]));
      }),
    );
  });
  const answer = await run(cache, { ...call, log }).catch((error) => error.code ?? error.message);
  await settled();
  stops.forEach((stop) => stop());
  // Difference: a batch that rejects neither counts nor reports the stale values of its other keys.
  if (run === getOrSetMany && !Array.isArray(answer)) return answer;
  const counts = [root, cache].map((one) => COUNTERS.map((name) => one.getStats()[name]).join());
  // Difference: the events of several keys come in any order.
  return { answer, log: log.sort(), counts };
}

async function compare(clients, random, length, program = USUAL) {
  const options = { defaultTtl: '1h', waitUntil: clients.waitUntil };
  const local = new TTLCache(options);
  const open = () => clients.open(options, undefined, program.api);
  const shared = await Promise.all([open(), open()]);
  for (const [at, cache] of [local, ...shared].entries()) {
    // Difference: a client's first value whose loader adds tags is not kept.
    await cache.getOrSet(
      `first ${at}`,
      loaderOf({ outcome: 'tagged', tag: 'x', value: 0, log: [] }),
    );
    // Difference: a client removes the results only of functions that it has wrapped itself.
    for (const path of PATHS) await wrapped(viewOf(cache, path), { value: 0 });
  }
  const calls = { ...program.calls, ...(clients.isEngine && CONDITIONS) };
  const names = Object.entries(calls).flatMap(([name, [weight]]) => Array(weight).fill(name));
  for (let at = 0; at < length; at++) {
    const [name, call, cache] = [random.pick(names), program.draw(random, at), random.pick(shared)];
    const [, run] = calls[name];
    const expected = await observe(local, run, call, () => clients.loaded());
    // Difference: a refresh in the background that finds the lease taken is left to the next call.
    const actual = await observe(cache, run, call, () => clients.settled(cache));
    try {
      assert.deepEqual(actual, expected);
    } catch (error) {
      throw told(error, `${name} ${JSON.stringify({ ...call, value: at })}`);
    }
  }
  await shared[0].clear();
  await Promise.all([local, ...shared].map((cache) => cache.close()));
}

describe('a random program gets the answers of a TTLCache', { concurrency: 3 }, () => {
  const others = BACKENDS.filter(({ name }) => !KINDS.some((kind) => kind.name === name));
  for (const backend of longer(KINDS, [...KINDS, ...others])) {
    test(backend.name, async (t) => {
      const clients = await Clients.of(t, backend);
      await forSeeds(1, (random) =>
        compare(clients, random, KINDS.includes(backend) ? longer(70, 200) : 30),
      );
    });
  }
});

describe('answers equal a TTLCache with fresh, keys, long keys and values of 2 MB', () => {
  // Difference: on Upstash, the limit of a value cannot be raised.
  const takesLarge = (backend) => canList(backend) && backend.name !== 'upstash';
  for (const backend of longer(KINDS, BACKENDS).filter(takesLarge)) {
    test(backend.name, async (t) => {
      const clients = await Clients.of(t, backend);
      await forSeeds(1, (random) => compare(clients, random, longer(100, 600), UNLIMITED));
    });
  }
});

describe('keys yields the live keys with a prefix, or says that the backend cannot', () => {
  for (const backend of BACKENDS) {
    test(backend.name, async (t) => {
      const cache = await (await Clients.of(t, backend)).open();
      if (!canList(backend)) {
        await assert.rejects(keysOf(cache), { code: 'ERR_CACHE_UNSUPPORTED' });
        return;
      }
      for (const view of [cache, cache.namespace('n*')]) {
        await checkPrefixes(view);
        await checkOnlyLive(view);
      }
      await checkPages(cache);
    });
  }
});

/** Lets entries outlive their TTLs and windows in real time. */
async function checkWindows(cache) {
  const fails = () => Promise.reject(new Error('the origin is down'));
  const stale = { value: 'old', status: 'stale' };
  await cache.set('revalidate', 'old', { ttl: 500, staleWhileRevalidate: '1h' });
  await cache.set('error', 'old', { ttl: 500, staleWhileRevalidate: 1, staleIfError: '1h' });
  await cache.set('over', 'old', { ttl: 500, staleWhileRevalidate: 500, staleIfError: 500 });
  await letTimePass(1000);
  await until('the windows end', async () => !(await cache.getEntry('over', { allowStale: true })));

  await assert.rejects(cache.getOrSet('over', fails), /origin is down/);
  assert.deepEqual([await cache.get('error'), await cache.touch('error')], [undefined, false]);
  assert.deepEqual(await cache.getOrSetEntry('error', fails), stale);
  assert.equal((await cache.getOrSetEntry('error', () => 'new')).status, 'refreshed');
  assert.deepEqual(await cache.getOrSetEntry('revalidate', () => 'new'), stale);
  await until('it is refreshed', async () => (await cache.get('revalidate')) === 'new');
}

describe('both stale windows begin when the TTL ends', { concurrency: true }, () => {
  const options = { logger: { error() {} } };
  test('TTLCache', () => checkWindows(new TTLCache(options)));
  for (const backend of KINDS) {
    test(backend.name, async (t) =>
      checkWindows(await (await Clients.of(t, backend)).open(options)),
    );
  }
});
