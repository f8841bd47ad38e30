/** A channel synchronizes tags and namespaces between caches, and invalidates running loads. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { heapBytes } from '../../../lib/garbage.mjs';
import { load } from '../../../lib/package.mjs';
import { deferred, manualClock, turn } from '../../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { ScheduledChannel } from '../../lib/scheduled-channel.mjs';

const { TTLCache } = await load();
const { bytes } = await load('tidecache/bytes');
const { joinBy } = await load('tidecache/channel');
const { dump, persistIn } = await load('tidecache/persist');
const { metricsText } = await load('tidecache/metrics');

for (const storage of ['values', 'bytes']) {
  const make = async (channel, options = {}) => {
    const own = storage === 'bytes' ? { storage: bytes() } : {};
    const cache = new TTLCache({ channel: joinBy(channel.join()), ...own, ...options });
    if (options.channel === undefined) await cache.start();
    return cache;
  };
  /** Returns two caches on one channel. */
  const pair = async (options) => {
    const channel = new ScheduledChannel();
    return { channel, a: await make(channel, options), b: await make(channel, options) };
  };

  test(`invalidateTags reaches other caches in one message (${storage})`, async () => {
    const { channel, a, b } = await pair();
    for (const cache of [a, b]) {
      await cache.set(`of ${cache === a}`, '1', { tags: ['x'] });
      await cache.set(`other ${cache === a}`, '2', { tags: ['y'] });
    }
    channel.deliverAll();
    const reasons = [];
    b.on('remove', ({ key, reason }) => reasons.push([key, reason]));
    const { posted } = channel;
    assert.equal(await a.invalidateTags('x', 'z'), 1);
    await turn();
    assert.equal(channel.posted, posted + 1);
    channel.deliverAll();
    assert.deepEqual(reasons, [['of false', 'invalidated']]);
    assert.deepEqual(await b.items(), [['other false', '2']]);
    await turn();
    assert.equal(channel.waiting.length, 0);
  });

  test(`a change reaches only its own namespace in other caches (${storage})`, async () => {
    const { channel, a, b } = await pair();
    // Gives the namespace `n` a different internal number in the second cache.
    b.namespace('first');
    const [here, there] = [a.namespace('n'), b.namespace('n')];
    await b.set('k', 'plain');
    await b.set('n:k', 'plain');
    await there.set('k', 'old');
    await there.set('l', 'old');
    await there.namespace('m').set('k', 'inner');
    channel.deliverAll();
    await here.set('k', 'new');
    channel.deliverAll();
    assert.deepEqual([await there.get('k'), await there.get('l')], [undefined, 'old']);
    await here.clear();
    channel.deliverAll();
    assert.equal(there.size, 0);
    assert.deepEqual([await b.get('k'), await b.get('n:k')], ['plain', 'plain']);
    assert.equal(await there.namespace('m').get('k'), undefined);
    await a.clear();
    channel.deliverAll();
    assert.equal(b.size, 0);
  });

  test(`every kind of write invalidates the key in other caches (${storage})`, async () => {
    const { channel, a, b } = await pair();
    const calls = {
      set: () => a.set('k', 'new'),
      setMany: () => a.setMany({ k: 'new' }),
      getOrSet: () => a.getOrSet('k', () => 'new', { fresh: true }),
      update: () => a.update('k', () => 'new'),
      compareAndSet: async () => {
        await a.set('k', 'mine');
        await a.compareAndSet('k', (await a.getEntry('k')).version, 'new');
      },
      transaction: () => a.transaction((tx) => tx.set('k', 'new')),
      delete: () => a.delete('k'),
      deleteMany: () => a.deleteMany(['k']),
      take: () => a.take('k'),
      expire: () => a.expire('k'),
      clear: () => a.clear(),
    };
    for (const [name, call] of Object.entries(calls)) {
      await b.set('k', 'old');
      channel.deliverAll();
      await call();
      await turn();
      channel.deliverAll();
      assert.equal(await b.get('k'), undefined, name);
    }
  });

  test(`a load invalidates other caches only with fresh: true (${storage})`, async () => {
    const { channel, a, b } = await pair();
    const { posted } = channel;
    let loads = 0;
    const read = async (cache, options) => {
      await cache.getOrSet('config', () => `load ${++loads}`, options);
      await turn();
      channel.deliverAll();
    };
    for (let turns = 0; turns < 5; turns++) for (const cache of [a, b]) await read(cache);
    assert.equal(loads, 2);
    assert.equal(channel.posted, posted);
    await read(a, { fresh: true });
    assert.deepEqual([await a.get('config'), await b.get('config')], ['load 3', undefined]);
    // A cache that has loaded a value still receives invalidations for it.
    await read(b);
    await a.delete('config');
    channel.deliverAll();
    assert.equal(await b.get('config'), undefined);
  });

  test(`a change in another cache invalidates a running load (${storage})`, async () => {
    const { channel, a, b } = await pair();
    const changes = [
      () => a.set('k', 'newer'),
      () => a.delete('k'),
      () => a.invalidateTags('t'),
      () => a.clear(),
    ];
    for (const change of changes) {
      const { promise, resolve } = deferred();
      const loaded = b.getOrSet('k', () => promise, { tags: ['t'] });
      await turn();
      await change();
      await turn();
      channel.deliverAll();
      resolve('older');
      assert.equal(await loaded, 'older');
      assert.equal(await b.get('k'), undefined);
    }
  });

  test(`warm also copies tags, stale windows and namespaces (${storage})`, async () => {
    const clock = manualClock(1e12);
    const channel = new ScheduledChannel();
    const a = await make(channel, { clock, defaultTtl: 100 });
    await a.set('k', 'plain', { tags: ['t'], staleWhileRevalidate: 100 });
    await a.namespace('n').set('k', 'own', { tags: ['t'] });
    await turn();
    channel.deliverAll();
    const warm = joinBy(channel.join(), { warm: true, warmTimeout: ENDLESS_TIMEOUT_MS });
    const b = await make(channel, { clock, channel: warm });
    const got = b.namespace('n').get('k');
    await turn();
    channel.deliverAll();
    assert.equal(await got, 'own');
    clock.advance(150);
    const stale = await b.getOrSetEntry('k', () => 'new');
    assert.deepEqual(stale, { value: 'plain', status: 'stale' });
    await turn();
    assert.equal(await b.invalidateTags('t'), 0);
    assert.equal(await b.get('k'), 'new');
  });
}

test('a message about an unused namespace or an odd tag creates no namespace', async () => {
  const channel = new ScheduledChannel();
  const [a, b] = [1, 2].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  for (const cache of [a, b]) await cache.start();
  await a.namespace('n').namespace('m').set('k', 1);
  await a.namespace('n').clear();
  // This tag is not a valid namespace path.
  await b.set('k', 2, { tags: ['\0'] });
  await a.invalidateTags('\0');
  await turn();
  channel.deliverAll();
  assert.deepEqual(metricsText(b).match(/namespace="[^"]+"/g), null);
  assert.equal(b.size, 0);
});

test('a new cache drops restored entries that others removed before it joined', async () => {
  const clock = manualClock(1e12);
  const channel = new ScheduledChannel();
  const spaces = (cache) => [cache.namespace('n'), cache.namespace('n').namespace('m')];
  const from = new TTLCache({ clock });
  for (const key of ['deleted', 'set', 'stays']) await from.set(key, 'old');
  await from.set('tagged', 'old', { tags: ['t'] });
  for (const space of spaces(from)) await space.set('k', 'old');
  const snapshot = await dump(from);
  const a = new TTLCache({ clock, channel: joinBy(channel.join()) });
  clock.advance(10);
  await a.delete('deleted');
  await a.delete('set');
  await a.invalidateTags('t');
  await spaces(a)[0].clear();
  clock.advance(10);
  await from.set('set', 'new');
  const both = [snapshot, await dump(from)];
  for (const [at, saved] of both.entries()) {
    const persist = persistIn({ read: async () => saved, write: async () => {} });
    const b = new TTLCache({ clock, persist, channel: joinBy(channel.join()) });
    await b.start();
    await turn();
    channel.deliverAll();
    const found = Object.fromEntries(await b.items());
    assert.deepEqual(found, { stays: 'old', ...(at === 1 && { set: 'new' }) });
    assert.deepEqual(await Promise.all(spaces(b).map((space) => space.get('k'))), [
      undefined,
      undefined,
    ]);
    await b.close();
  }
});

test('a message with a malformed namespace key is ignored entirely', async () => {
  const channel = new ScheduledChannel();
  const [a, b] = [1, 2].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  for (const cache of [a, b]) await cache.start();
  await b.set('k', 1);
  await turn();
  channel.deliverAll();
  for (const key of ['\x005:users', '\0', '\x009999999999:n.k', '\0x', '\x001:']) {
    // Sends a placeholder as long as the forged key. In the message it is a NUL, a dot and the key.
    a.sync.set(`\0${key}`, 1);
    a.sync.delete('k');
    await turn();
    for (const [, message] of channel.waiting) {
      const text = new TextDecoder('latin1').decode(message);
      const at = text.indexOf(`\0.\0${key}`);
      assert.ok(at > 0);
      const forged = new TextEncoder().encode(`${key}${key}${key}`).subarray(0, key.length + 3);
      message.set(forged, at);
    }
    channel.deliverAll();
    assert.equal(await b.get('k'), 1, key);
  }
});

test('increment invalidates the key in other caches', async () => {
  const channel = new ScheduledChannel();
  const [a, b] = [1, 2].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  for (const cache of [a, b]) await cache.start();
  await b.increment('k', 5);
  channel.deliverAll();
  assert.equal(await a.increment('k'), 1);
  channel.deliverAll();
  assert.equal(await b.get('k'), undefined);
});

test('invalidate is emitted for removals and remote changes, even without an entry', async () => {
  const channel = new ScheduledChannel();
  const [a, b] = [1, 2].map(() => new TTLCache({ channel: joinBy(channel.join()) }));
  for (const cache of [a, b]) await cache.start();
  const [all, inner] = [[], []];
  const stop = b.on('invalidate', (event) => all.push(event));
  b.namespace('n').on('invalidate', (event) => inner.push(event));
  await b.set('own', 1);
  await b.delete('deleted');
  await b.namespace('n').expire('expired');
  await b.namespace('n').clear();
  await b.namespace('m').clear();
  await a.set('set', 1);
  await a.clear();
  channel.deliverAll();
  stop();
  await b.delete('unheard');
  assert.deepEqual(all, [{ key: 'deleted' }, { key: 'n:expired' }, { key: 'set' }, {}]);
  assert.deepEqual(inner, [{ key: 'expired' }, {}, {}]);
});

test('expire: a newcomer drops a fresh copy from before it, and keeps a stale one', async () => {
  const clock = manualClock(1e12);
  const channel = new ScheduledChannel();
  const options = { clock, staleIfError: '1h' };
  const a = new TTLCache({ ...options, channel: joinBy(channel.join()) });
  await a.set('k', 'old');
  const fresh = await dump(a);
  clock.advance(10);
  await a.expire('k');
  const found = [];
  for (const saved of [fresh, await dump(a)]) {
    const persist = persistIn({ read: async () => saved, write: async () => {} });
    const b = new TTLCache({ ...options, persist, channel: joinBy(channel.join()) });
    await b.start();
    channel.deliverAll();
    found.push((await b.getEntry('k', { allowStale: true }))?.state);
    await b.close();
  }
  assert.deepEqual(found, [undefined, 'stale']);
});

test('a channel does not keep every key that its cache has had', async () => {
  const channel = joinBy({ post() {}, onMessage: () => () => {} });
  const cache = new TTLCache({ maxSize: 10, channel });
  await cache.start();
  const heapAfter = async (round) => {
    for (let at = 0; at < 10_000; at++) {
      cache.sync.set(Buffer.alloc(500, `${round} ${at} `).toString(), 1);
    }
    await turn();
    return heapBytes();
  };
  const before = await heapAfter(1);
  const grown = (await heapAfter(2)) - before;
  assert.ok(grown < 2_500_000, `${grown} bytes`);
  await cache.close();
});
