/**
 * Tag revalidation in the Next.js handlers, on caches that lose entries and alongside the previous
 * release. A tag's *marker* is the entry that records when the tag was revalidated. A lost marker
 * is rebuilt from the *log*, an entry that lists the latest revalidations.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import '../../lib/untracked.mjs';
import { untilCollected } from '../../lib/garbage.mjs';
import { forSeeds } from '../../lib/random.mjs';
import { loadPrevious } from '../../lib/releases/releases.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { load } from '../lib/apps.mjs';

const { TTLCache } = await load('tidecache');
const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const today = await load('tidecache/next');
const previous = await loadPrevious('next');

const YEAR = 31_536_000;
const range = (length) => Array.from({ length }, (_, at) => at);

/** `Date.now` and `performance.now` run ahead by `skipped`, so no two steps have the same time. */
let skipped = 0;
const realNow = performance.now.bind(performance);
performance.now = () => realNow() + skipped;
Date.now = () => Math.floor(performance.timeOrigin + performance.now());
async function step(work) {
  await work;
  skipped += 2;
}

/** Both handlers behind one interface, called as Next calls them. */
const HANDLERS = {
  pages(cache, { nextCacheHandler } = today) {
    const handler = new (nextCacheHandler(cache, { profiles: true }))();
    return {
      set: (key, tags) => step(handler.set(key, { kind: 'FETCH' }, { tags })),
      revalidate: (tags, durations) => step(handler.revalidateTag(tags, durations)),
      async state(key, softTags = []) {
        const entry = await handler.get(key, { softTags });
        if (entry === null) return 'miss';
        return Date.now() - entry.lastModified > YEAR * 1000 ? 'stale' : 'fresh';
      },
    };
  },
  results(cache, { nextUseCacheHandler } = today) {
    const handler = nextUseCacheHandler(cache);
    const result = async (tags) => {
      const value = new Blob(['a']).stream();
      return { value, tags, timestamp: Date.now(), revalidate: YEAR, expire: YEAR };
    };
    return {
      set: (key, tags) => step(handler.set(key, result(tags))),
      revalidate: (tags, durations) => step(handler.updateTags(tags, durations)),
      async state(key, softTags = []) {
        const entry = await handler.get(key, softTags);
        if (!entry || entry.timestamp <= (await handler.getExpiration(softTags))) return 'miss';
        return entry.revalidate === -1 ? 'stale' : 'fresh';
      },
    };
  },
};

/**
 * Deletes the entries of all individual tags, as an eviction would, but keeps the revalidation log.
 */
function loseTags(cache) {
  return cache.deleteMany([...cache.sync.keys()].filter((key) => /-tag:(?!.*:log$)/.test(key)));
}

/**
 * Runs random operations, and compares each read with a model. If `loses`, the revalidation log may
 * be lost too, so any read may be a miss.
 */
async function search(open, random, loses) {
  const [TAGS, PATHS] = [range(6).map((at) => `t${at}`), range(12).map((at) => `_N_T_/${at}`)];
  const cache = new TTLCache({ maxSize: 1_000 });
  const entries = new Map();
  for (let count = 0; count < 400; count++) {
    const [handler, key] = [open(cache), random.pick(['a', 'b', 'c'])];
    const [tag, soft] = [random.pick(TAGS), random.pick(PATHS)];
    const action = random.pick(['set', 'revalidate', 'lose', 'get', 'get']);
    if (action === 'set') {
      await handler.set(key, [tag]);
      entries.set(key, { tag, revalidated: new Set() });
    } else if (action === 'revalidate') {
      const name = random.pick([tag, soft]);
      await handler.revalidate([name]);
      for (const { revalidated } of entries.values()) revalidated.add(name);
    } else if (action === 'lose') {
      const keys = [...cache.sync.keys()].filter((name) => name.includes('-tag:'));
      await (loses ? cache.deleteMany(keys.filter(() => random.pick([0, 1, 1]))) : loseTags(cache));
    } else {
      const entry = entries.get(key);
      const isValid = entry && !entry.revalidated.has(entry.tag) && !entry.revalidated.has(soft);
      const state = await handler.state(key, [soft]);
      if (!isValid || !loses) assert.equal(state, isValid ? 'fresh' : 'miss');
    }
  }
}

/** Returns three clients of one node. */
function clients(t) {
  const node = new CacheNode({ maxTimeout: LONG_TIMEOUT_MS });
  t.after(() => node[Symbol.asyncDispose]());
  return range(3).map(() => {
    const { port1, port2 } = new MessageChannel();
    node.attach(port2);
    const nodes = [{ address: port1, id: 'a' }];
    const cache = new DistributedCache({ nodes, timeout: LONG_TIMEOUT_MS });
    t.after(() => cache.close().finally(() => port1.close()));
    return cache;
  });
}

for (const [name, open] of Object.entries(HANDLERS)) {
  test(`${name}: a revalidated entry is never served, whatever the cache evicts`, () =>
    forSeeds(5, (random) => search(open, random, true)));

  test(`${name}: with the revalidation log, evicted tags and new paths cause no miss`, () =>
    forSeeds(5, (random) => search(open, random, false)));

  for (const evictionPolicy of ['lru', 'lfu', 'sieve', 'adaptive']) {
    test(`${name}: evictions by ${evictionPolicy} revive no revalidated entry`, async () => {
      const handler = open(new TTLCache({ maxSize: 100, evictionPolicy }));
      for (const id of range(10)) {
        await handler.set(`/${id}`, [`${id}`]);
        for (let count = 0; count < 10; count++) {
          assert.equal(await handler.state(`/${id}`), 'fresh');
        }
        await handler.revalidate([`${id}`]);
      }
      for (const id of range(200)) await handler.set(`/other/${id}`, [`other ${id}`]);
      for (const id of range(10)) assert.equal(await handler.state(`/${id}`), 'miss');
    });
  }

  test(`${name}: a full revalidation log keeps entries whose tags are cached`, async () => {
    const cache = new TTLCache({ maxSize: 1_000 });
    const handler = open(cache);
    for (const key of ['kept', 'changed']) await handler.set(key, [key]);
    await handler.revalidate(['changed']);
    await handler.revalidate(range(256).map(String));
    assert.equal(await handler.state('kept'), 'fresh');
    await handler.set('later', ['later']);
    await loseTags(cache);
    assert.equal(await handler.state('changed'), 'miss');
    assert.equal(await handler.state('later'), 'fresh');
  });

  test(`${name}: a profile makes an entry stale until it expires, despite evictions`, async () => {
    const cache = new TTLCache({ maxSize: 100 });
    await open(cache).set('a', ['t']);
    await open(cache).revalidate(['t'], { expire: 3_600 });
    assert.equal(await open(cache).state('a'), 'stale');
    await loseTags(cache);
    assert.equal(await open(cache).state('a', ['_N_T_/new']), 'stale');
    skipped += 3_600_000;
    assert.equal(await open(cache).state('a'), 'miss');
  });

  test(`${name}: an entry stays fresh when the older record of its tag expires`, async () => {
    const handler = open(new TTLCache({ defaultTtl: '1h' }));
    for (const key of ['a', 'b']) {
      await handler.set(key, ['t']);
      skipped += 2_400_000;
    }
    assert.deepEqual([await handler.state('a'), await handler.state('b')], ['miss', 'fresh']);
  });

  test(`${name}: the log keeps concurrent revalidations of several instances`, async (t) => {
    const caches = clients(t);
    const handlers = caches.map((cache) => open(cache));
    const tags = range(12).map(String);
    for (const tag of [...tags, 'kept']) await handlers[0].set(tag, [tag]);
    const sets = caches.map((cache) => t.mock.method(cache, 'set').mock);
    await Promise.all(tags.map((tag, at) => handlers[at % 3].revalidate([tag])));
    const written = sets.flatMap(({ calls }) => calls.map((call) => call.arguments[0]));
    await caches[0].deleteMany(written.filter((key) => !key.endsWith(':log')));
    for (const tag of tags) assert.equal(await handlers[1].state(tag), 'miss');
    assert.equal(await handlers[1].state('kept'), 'fresh');
  });

  test(`${name}: the previous release shares entries and revalidations`, async () => {
    for (const bits of range(8)) {
      // This `weigh` handles only the documented value types, and throws for others.
      const weigh = (held) =>
        typeof held === 'number' || Array.isArray(held) ? 1 : JSON.stringify(held.value).length;
      const cache = new TTLCache({ maxWeight: 1e6, weigh });
      const [writer, changer, reader] = [1, 2, 4].map((bit) =>
        open(cache, bits & bit ? previous : today),
      );
      for (const key of ['a', 'b']) await writer.set(key, [key]);
      assert.equal(await reader.state('a'), 'fresh');
      await changer.revalidate(['a']);
      assert.deepEqual([await reader.state('a'), await reader.state('b')], ['miss', 'fresh']);
      await loseTags(cache);
      assert.deepEqual([await reader.state('a'), await reader.state('b')], ['miss', 'fresh']);
      for (const key of cache.sync.keys()) assert.match(key, /^next(-use)?(-tag)?:/);
    }
  });
}

test('a revalidation during a render counts, although all its records are lost', async () => {
  const cache = new TTLCache({ maxSize: 100 });
  const handler = new (today.nextCacheHandler(cache))();
  const render = async (meanwhile) => {
    await step(handler.get('a'));
    await step(meanwhile?.());
    await step(handler.set('a', { kind: 'FETCH' }, { tags: ['t'] }));
    return handler.get('a');
  };
  assert.equal(await render(() => handler.revalidateTag('t').then(() => cache.clear())), null);
  await step(handler.set('a', undefined));
  assert.equal((await render()).value.kind, 'FETCH');
});

test('notFound replaces a page, also for the previous release', async () => {
  const cache = new TTLCache({ maxSize: 100 });
  const [handler, old] = [today, previous].map((from) => new (from.nextCacheHandler(cache))());
  const context = { cacheControl: { revalidate: 60 } };
  await old.set('/a', { kind: 'PAGES' }, context);
  await handler.set('/a', null, context);
  const { value, cacheControl } = await handler.get('/a');
  assert.deepEqual({ value, cacheControl }, { value: null, ...context });
  assert.equal((await old.get('/a')).value, null);
  await old.set('/a', { kind: 'PAGES' }, context);
  assert.deepEqual((await handler.get('/a')).value, { kind: 'PAGES' });
});

test('nextCacheHandler throws for invalid options', () => {
  for (const options of [{ profile: true }, { profiles: 'max' }, true]) {
    const create = () => today.nextCacheHandler(new TTLCache(), options);
    assert.throws(create, { name: 'TypeError', code: 'ERR_CACHE_INVALID_ARGUMENT' });
  }
});

test('calls for a page take effect in their order, and weigh gets only pages and times', async () => {
  const weigh = (held) => (typeof held === 'number' ? 8 : held.value.html.length);
  const handler = new (today.nextCacheHandler(new TTLCache({ maxWeight: 1e6, weigh })))();
  const set = (html, tags) => handler.set('/a', html && { kind: 'PAGES', html }, { tags });
  const [, , found] = await Promise.all([set('old', ['t']), set('new'), handler.get('/a')]);
  assert.equal(found.value.html, 'new');
  await Promise.all([set('again', ['u']), set(null)]);
  assert.equal(await handler.get('/a'), null);
});

test('while the log cannot be written, only the last revalidation of a tag is kept', async () => {
  const [entries, markers] = [new Map(), []];
  let isDown = false;
  const set = async (key, value) => {
    if (isDown && key.endsWith(':log')) throw new Error('its shard is down');
    if (isDown && key.endsWith(':tag:a')) markers.push(new WeakRef(value.record));
    return Boolean(entries.set(key, value));
  };
  const handler = HANDLERS.pages({ get: async (key) => entries.get(key), set });
  await handler.set('page', ['a']);
  isDown = true;
  for (let count = 0; count < 3; count++) await assert.rejects(handler.revalidate(['a']), /down/);
  assert.equal(markers.length, 3);
  await untilCollected('the earlier revalidations', markers.slice(0, -1));

  isDown = false;
  await handler.revalidate(['b']);
  assert.ok(entries.delete('next-tag:@tidecache:tag:a'));
  assert.equal(await handler.state('page'), 'miss');
});
