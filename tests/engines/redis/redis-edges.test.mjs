/**
 * Edge cases of `redisEngine`: TTLs, other applications' values, lost servers and rejected calls.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { createClientPool } from 'redis';

import '../../lib/untracked.mjs';
import { CacheConnectionError } from '../../../pkg/cluster.js';
import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { letTimePass, until } from '../../lib/wait.mjs';
import { assertUnreachable, newCache } from '../lib/caches.mjs';

let servers;
before(async () => {
  servers = await RedisServers.start(PROGRAMS.valkey);
});
after(() => servers.stop());

const [server] = [{ ask: (...words) => servers.servers[0].ask(...words) }];

/** Returns a cache with its own client. Both are closed when the test ends. */
function open(t, library, { port = servers.port, prefix, settings, ...options } = {}) {
  const { client, end } = LIBRARIES[library].single(port, settings);
  const engine = redisEngine({ client, ...(prefix && { prefix }) });
  const cache = newCache({ engine, ...options });
  t.after(async () => {
    await cache.close();
    end();
  });
  return cache;
}

for (const library of Object.keys(LIBRARIES)) {
  test(`${library}: a TTL may be 1 ms or Infinity, and can be changed`, async (t) => {
    const cache = open(t, library, { prefix: `${library}-life:` });
    await cache.set('short', 1, 1);
    await letTimePass(3);
    assert.equal(await cache.get('short'), undefined);
    await cache.set('endless', 1, Infinity);
    assert.equal(await server.ask('PTTL', `${library}-life:endless`), '-1');
    assert.equal((await cache.getEntry('endless')).expiresAt, Infinity);
    assert.equal(await cache.touch('endless', 3_600_000), true);
    assert.ok((await cache.getEntry('endless')).expiresAt <= Date.now() + 3_600_000);
    assert.equal(await cache.touch('endless', Infinity), true);
    assert.equal(await cache.touch('endless', Infinity), true);
    assert.equal((await cache.getEntry('endless')).expiresAt, Infinity);
    assert.equal(await cache.touch('none', Infinity), false);
    assert.equal(await cache.touch('none', 50), false);
    await cache.set('long', 1, '1000000d');
    assert.ok((await cache.getEntry('long')).expiresAt > Date.now() + 8e13);
    const { version } = await cache.getEntry('endless');
    assert.equal(await cache.set('endless', 2, { ifVersion: version, ttl: 30 }), true);
    await letTimePass(40);
    assert.equal(await cache.has('endless'), false);
  });

  test(`${library}: a foreign value is an error, and conditional writes keep it`, async (t) => {
    const prefix = `${library}-others:`;
    const cache = open(t, library, { prefix });
    await server.ask('SET', `${prefix}text`, 'a text that is longer than any header of ours');
    await server.ask('RPUSH', `${prefix}list`, 'a');
    for (const key of ['text', 'list']) {
      await assert.rejects(cache.get(key), { code: 'ERR_CACHE_SERIALIZATION', key });
    }
    const version = '0'.repeat(32);
    await assert.rejects(cache.compareAndSet('text', version, 1), {
      code: 'ERR_CACHE_SERIALIZATION',
    });
    assert.equal(await cache.compareAndSet('none', version, 1), false);
    assert.equal(await cache.compareAndSet('none', 'of another engine', 1), false);
    assert.equal(await cache.set('text', 1, { ifAbsent: true }), false);
    assert.equal(await cache.set('text', 1), true);
    assert.equal(await cache.get('text'), 1);
  });

  test(`${library}: clear matches the prefix literally, not as a pattern`, async (t) => {
    const cache = open(t, library, { prefix: `${library}-[a*]?:` });
    await server.ask('SET', `${library}-a:k`, 'of another');
    await server.ask('SET', `${library}-[ab]x:k`, 'of another');
    await cache.setMany(Array.from({ length: 2500 }, (_, at) => [`k${at}`, at]));
    await cache.clear();
    assert.equal(await cache.get('k0'), undefined);
    assert.equal(await server.ask('GET', `${library}-a:k`), 'of another');
    assert.equal(await server.ask('GET', `${library}-[ab]x:k`), 'of another');
  });

  test(`${library}: scripts that the server has forgotten are sent again`, async (t) => {
    const cache = open(t, library);
    await cache.set('script', 1);
    assert.equal(await cache.get('script'), 1);
    await server.ask('SCRIPT', 'FLUSH');
    assert.equal(await cache.get('script'), 1);
  });

  test(`${library}: a server restart emits node events and drops near copies`, async (t) => {
    const one = await RedisServers.start(PROGRAMS.redis);
    t.after(() => one.stop());
    const near = new TTLCache({ maxSize: 10 });
    const cache = open(t, library, { port: one.port, near });
    await cache.connect();
    const states = [];
    cache.on('node', ({ state }) => states.push(state));
    await cache.set('k', 'held');
    const readNear = () => cache.get('k', undefined, { consistency: 'one' });
    await until('a copy answers', async () => (await readNear()) && cache.getStats().nearHits > 0);
    await one.servers[0].stop();
    await until('a lost server is seen', () => cache.nodes[0].state !== 'up');
    await assert.rejects(cache.get('k', undefined, { timeout: 100 }), (error) => {
      assert.ok(error instanceof CacheConnectionError);
      assert.equal(error.code, 'ERR_CACHE_CONNECTION');
      assert.ok(error.cause !== undefined);
      return true;
    });
    await one.servers[0].start();
    await until('the client has come back', async () => {
      await cache.get('k').catch(() => {});
      return cache.nodes[0].state === 'up';
    });
    // The server has restarted empty, and no near copy from before may be left.
    assert.equal(await readNear(), undefined);
    assert.equal(states.at(-1), 'up');
    assert.ok(
      states.some((state) => state !== 'up'),
      states.join(),
    );
    await cache.set('k', 'again');
    const hits = cache.getStats().nearHits;
    await until('copies are used again', async () => {
      await readNear();
      return cache.getStats().nearHits > hits;
    });
    await one.servers[0].ask('FLUSHALL');
    await until('a flush by another is seen', async () => (await readNear()) === undefined);
  });

  test(`${library}: calls reject with a connection error if no server listens`, async (t) => {
    const gone = await RedisServers.start(PROGRAMS.redis);
    await gone.stop();
    await assertUnreachable(open(t, library, { port: gone.port, timeout: 50 }));
  });

  test(`${library}: a password that is wrong or missing is a connection error`, async (t) => {
    const locked = await RedisServers.start(PROGRAMS.valkey, ['requirepass secret']);
    t.after(() => locked.stop());
    for (const settings of [{}, { password: 'wrong' }]) {
      const cache = open(t, library, { port: locked.port, settings, timeout: 300 });
      const error = await cache.get('k').then(assert.fail, (caught) => caught);
      assert.equal(error.code, 'ERR_CACHE_CONNECTION', String(error));
    }
    const cache = open(t, library, { port: locked.port, settings: { password: 'secret' } });
    assert.equal(await cache.set('k', 1), true);
    assert.equal(await cache.get('k'), 1);
  });
}

test('redisEngine throws for an invalid or unsupported client', () => {
  const strangers = [undefined, null, 'redis://localhost', {}, { sendCommand() {} }];
  for (const client of [...strangers, createClientPool()]) {
    assert.throws(() => redisEngine({ client }), /ioredis or iovalkey/);
  }
  assert.throws(() => redisEngine({ url: 'redis://localhost' }), /tidecache-node --engine/);
  assert.throws(() => redisEngine(), TypeError);
  const { client, end } = LIBRARIES.ioredis.single(1, { lazyConnect: true, keyPrefix: 'a:' });
  assert.throws(() => redisEngine({ client }), /keyPrefix/);
  end();
  const plain = LIBRARIES['node-redis'].single(1).client;
  assert.throws(() => redisEngine(plain), /pass { client, prefix }/);
  assert.throws(() => redisEngine({ client: plain, prefix: '' }), TypeError);
  assert.throws(() => redisEngine({ client: plain, bucket: 'b' }), TypeError);
  assert.deepEqual(redisEngine({ client: plain }).capabilities, {
    compareAndSet: true,
    touch: true,
    watch: true,
    minTtlMs: 1,
    maxTtlMs: Infinity,
    maxValueBytes: 2 ** 20,
  });
});

test('getOrSet returns what it has loaded while the server takes no writes', async (t) => {
  const cache = open(t, 'ioredis', { prefix: 'full:' });
  await cache.set('held', 1);
  await server.ask('CONFIG', 'SET', 'maxmemory', '1');
  t.after(() => server.ask('CONFIG', 'SET', 'maxmemory', '0'));
  assert.equal(await cache.getOrSet('held', () => assert.fail('loads')), 1);
  assert.equal(await cache.getOrSet('page', () => 'made'), 'made');
  assert.equal(cache.getStats().unstored, 1);
  await assert.rejects(cache.set('page', 1), { code: 'ERR_CACHE_CONNECTION' });
});

test('a load is stored after its lease expires, but not after a newer, expired set', async (t) => {
  const [one, two] = [0, 1].map(() => open(t, 'ioredis', { prefix: 'guard:' }));
  const endLease =
    "redis.call('DEL', 'guard:' .. string.char(255) .. 'lease:' .. ARGV[1]) return 'ended'";
  await one.getOrSet('slow', () => server.ask('EVAL', endLease, '0', 'slow'));
  assert.equal(await two.get('slow'), 'ended');
  await one.getOrSet('short', async () => {
    await two.set('short', 'new', 1);
    await until('the entry has ended', async () => !(await two.has('short')));
    return 'old';
  });
  assert.equal(await two.get('short'), undefined);
});

const REVIVALS = {
  touch: (cache) => cache.touch('k', '2h'),
  compareAndSet: (cache, version) => cache.compareAndSet('k', version, 'new'),
};

for (const [method, revive] of Object.entries(REVIVALS)) {
  test(`${method} does not bring back a stale entry in its last millisecond`, async (t) => {
    const { client, end } = LIBRARIES.ioredis.single(servers.port);
    const engine = redisEngine({ client, prefix: `${method}:` });
    const cache = newCache({ engine });
    t.after(() => cache.close().finally(end));
    await cache.set('k', 'old', { ttl: 1, staleIfError: '1h' });
    await letTimePass(3);
    const { version } = await cache.getEntry('k', { allowStale: true });
    // In that millisecond a read finds nothing, while the server still has the key.
    const store = engine[Symbol.for('tidecache.engine')];
    const read = t.mock.method(store, 'read', async () => undefined);
    assert.equal(await revive(cache, version), false);
    read.mock.restore();
    assert.equal(await cache.get('k'), undefined);
  });
}

test('concurrent touches of a key share one read', async (t) => {
  const { client, end } = LIBRARIES.ioredis.single(servers.port);
  const engine = redisEngine({ client, prefix: 'touches:' });
  const cache = newCache({ engine });
  t.after(() => cache.close().finally(end));
  await cache.set('k', 'session', '1h');
  const read = t.mock.method(engine[Symbol.for('tidecache.engine')], 'read');
  const results = await Promise.all([1, 2, 3].map(() => cache.touch('k', '2h')));
  assert.deepEqual(results, [true, true, true]);
  assert.equal(read.mock.callCount(), 1);
});

test('touch also sets the TTL of a value that another program has stored', async (t) => {
  await server.ask('SET', 'foreign:k', 'text');
  assert.equal(await open(t, 'ioredis', { prefix: 'foreign:' }).touch('k', '1h'), true);
  assert.ok(Number(await server.ask('PTTL', 'foreign:k')) > 0);
});
