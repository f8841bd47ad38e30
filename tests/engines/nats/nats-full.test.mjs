/** Tags, namespaces and near copies in a NATS bucket that is full, also behind a gateway. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import '../../lib/untracked.mjs';
import { TTLCache } from '../../../pkg/index.js';
import { natsEngine } from '../../../pkg/nats.js';
import { redisEngine } from '../../../pkg/redis.js';
import { loadPrevious } from '../../lib/releases/releases.mjs';
import { startGateway } from '../../lib/servers/gateway.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { letTimePass, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const STORE = Symbol.for('tidecache.engine');
const ONE = { consistency: 'one' };
/** A bucket has room for almost 40 such values. */
const [MAX_BYTES, LARGE] = [400_000, 'x'.repeat(10_000)];
const marker = (name) => `\uFFFFtidecache:${name}`;

let servers;
let buckets = 0;
before(async () => {
  servers = await NatsServers.start();
});
after(() => servers.stop());

/** Resolves with functions that return engines and caches of a new bucket. */
async function place(t, way) {
  const bucket = `full-${buckets++}`;
  const options = { servers: servers.urls, bucket, maxBytes: MAX_BYTES, storage: 'memory' };
  let engine = () => natsEngine(options);
  if (way === 'a gateway') {
    const settings = `storage=memory&max_bytes=${MAX_BYTES}`;
    const address = `nats://127.0.0.1:${servers.servers[0].port}/${bucket}?${settings}`;
    const gateway = await startGateway(address, { prefix: '' });
    t.after(() => gateway.end());
    engine = () => redisEngine({ url: gateway.ws });
  }
  const open = (more) => {
    const cache = newCache({ engine: engine(), defaultTtl: '1h', ...more });
    t.after(() => cache.close());
    return cache;
  };
  const direct = natsEngine(options)[STORE];
  t.after(() => direct.close());
  const read = (key) => direct.read(key, new AbortController().signal);
  return { options, engine, open, read };
}

for (const way of ['natsEngine', 'a gateway']) {
  test(`${way}: the latest entries of a namespace or tag stay in a full bucket`, async (t) => {
    const cache = (await place(t, way)).open();
    const products = cache.namespace('products');
    for (const [part, write] of [
      [products, (key) => products.set(key, LARGE)],
      [cache, (key) => cache.getOrSet(key, () => LARGE, { tags: ['shop'] })],
    ]) {
      for (let id = 0; id < 60; id++) {
        await write(`${id}`);
        if (id >= 10) assert.ok(await part.has(`${id - 10}`), `entry ${id - 10}`);
      }
      assert.equal(await part.has('0'), false);
    }
  });

  test(`${way}: only a write renews a tag's version entry, keeping value and TTL`, async (t) => {
    const { open, read } = await place(t, way);
    const cache = open();
    await cache.set('long', 1, { tags: ['a'], ttl: '1d' });
    const first = await read(marker('ta'));
    await letTimePass(1100);
    assert.equal(await cache.get('long'), 1);
    assert.deepEqual((await read(marker('ta'))).version, first.version);
    const renewed = await until('it is renewed', async () => {
      await cache.set('short', 2, { tags: ['a'], ttl: '1m' });
      const found = await read(marker('ta'));
      return `${found.version}` !== `${first.version}` && found;
    });
    assert.deepEqual(renewed.value, first.value);
    assert.ok(renewed.expiresAtMs > first.expiresAtMs - 3_600_000);
    assert.equal(await cache.get('long'), 1);
  });

  test(`${way}: a renewal does not undo an invalidation`, async (t) => {
    const { engine, open, read } = await place(t, way);
    const [admin, own] = [open(), engine()];
    const writer = open({ engine: own });
    await writer.set('old', 1, { tags: ['a'] });
    for (let id = 0; id < 12; id++) await writer.set(`${id}`, LARGE);
    const store = own[STORE];
    const put = store.put.bind(store);
    let renewal;
    store.put = (key, ...rest) =>
      key === marker('ta')
        ? (renewal = admin.invalidateTags('a').then(() => put(key, ...rest)))
        : put(key, ...rest);
    await writer.set('new', 2, { tags: ['a'] });
    assert.equal(await renewal, false);
    assert.equal(await read(marker('ta')), undefined);
    assert.equal(await admin.has('old'), false);
  });

  test(`${way}: removing a key that the bucket has evicted drops its near copies`, async (t) => {
    const { options, open, read } = await place(t, way);
    const [{ DistributedCache }, previous] = await Promise.all(
      ['cluster', 'nats'].map(loadPrevious),
    );
    const engine = previous.natsEngine(options);
    const old = new DistributedCache({ engine, near: new TTLCache(), timeout: '1m' });
    t.after(() => old.close());
    const [admin, readers] = [open(), [open({ near: new TTLCache() }), old]];
    await admin.set('tagged', 1, { tags: ['a'] });
    await admin.set('plain', 2);
    const readBoth = (cache) => cache.getMany(['tagged', 'plain'], ONE);
    for (const cache of readers) {
      await until('both are copied', async () => {
        cache.resetStats();
        await readBoth(cache);
        return cache.getStats().nearHits === 2;
      });
    }
    for (let id = 0; id < 45; id++) await admin.set(`${id}`, LARGE);
    assert.deepEqual([await read('plain'), await read(marker('ta'))], [undefined, undefined]);

    await admin.set('last', 'before');
    const hasLast = (cache, value) => async () => (await cache.get('last', 0, ONE)) === value;
    for (const cache of readers) await until('it is read', hasLast(cache, 'before'));
    assert.deepEqual([await admin.invalidateTags('a'), await admin.delete('plain')], [0, false]);
    // Changes are reported in their order.
    await admin.set('last', 'after');
    for (const cache of readers) {
      await until('the last change is reported', hasLast(cache, 'after'));
      assert.deepEqual([...(await readBoth(cache)).values()], [undefined, undefined]);
    }
  });
}

test('in a full account the removal of a missing key still resolves', async (t) => {
  const account = 'jetstream { max_mem: 50000 }, users: [{ user: a, password: b }]';
  const full = await NatsServers.start({ more: `accounts { A { ${account} } }` });
  t.after(() => full.stop());
  const options = { servers: full.urls, bucket: 'b', storage: 'memory', user: 'a', pass: 'b' };
  const address = `nats://a:b@127.0.0.1:${full.servers[0].port}/b`;
  const gateway = await startGateway(`${address}?storage=memory`, { prefix: '' });
  t.after(() => gateway.end());
  const caches = [natsEngine(options), redisEngine({ url: gateway.ws })].map((engine) =>
    newCache({ engine }),
  );
  t.after(() => Promise.all(caches.map((cache) => cache.close())));
  for (const value of [LARGE, 'x'.repeat(1000), '']) {
    const fill = async () => {
      for (let id = 0; ; id++) await caches[0].set(`${value.length}-${id}`, value);
    };
    await assert.rejects(fill, /refused to store/);
  }
  for (const cache of caches) assert.equal(await cache.delete('missing'), false);
});
