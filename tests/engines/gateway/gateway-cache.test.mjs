/** `DistributedCache` through a gateway. guarantees.test.mjs has the rules for all backends. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';

import { createClient } from 'redis';
import { WebSocket } from 'ws';

import '../../lib/untracked.mjs';
import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { reservePorts } from '../../lib/ports.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';
import { PATIENCE, of, startGateway } from '../../lib/servers/gateway.mjs';
import { withNative } from '../../lib/servers/native.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer } from '../../lib/time/leases.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { letOthersAsk, newCache } from '../lib/caches.mjs';

let servers;
let gateway;
before(async () => {
  servers = await RedisServers.start(PROGRAMS.valkey);
  gateway = await startGateway(of('redis', servers.ports));
});
after(async () => {
  await gateway.end();
  await servers.stop();
});

/** Returns a cache that is closed when the test ends. */
function open(t, { url = gateway.ws, prefix, token, WebSocket: opener, ...options } = {}) {
  const engine = redisEngine({
    url,
    ...(prefix && { prefix }),
    ...(token && { token }),
    ...(opener && { WebSocket: opener }),
  });
  const cache = newCache({ engine, ...options });
  t.after(() => cache.close());
  return cache;
}

test('twenty thousand calls at once are answered', async (t) => {
  // The last call waits for all others, so any timeout could fail the test on a slow machine.
  const cache = open(t, { timeout: ENDLESS_TIMEOUT_MS });
  const keys = Array.from({ length: 1000 }, (_, at) => `burst${at}`);
  await Promise.all(keys.map((key) => cache.set(key, key)));
  // Use distinct keys, since reads of one key in the same event loop turn are merged into one.
  const reads = Array.from({ length: 20_000 }, (_, at) => cache.get(`burst${at}`));
  let answered = 0;
  const all = Promise.all(reads.map((read) => read.finally(() => answered++)));
  for (let count = 1000; count <= reads.length; count += 1000) {
    await Promise.race([all, until(`${count} reads are answered`, () => answered >= count)]);
  }
  assert.deepEqual((await all).filter(Boolean), keys);
});

/** Resolves with a cache that has `count` proxies to the gateway, and with the one that it uses. */
async function overLines(t, scheme, count, prefix) {
  const to = Number(new URL(gateway.http).port);
  const lines = await Promise.all(Array.from({ length: count }, () => TcpProxy.start(to)));
  const cache = open(t, { url: lines.map(({ port }) => `${scheme}://127.0.0.1:${port}`), prefix });
  t.after(() => lines.forEach((line) => line.close()));
  await cache.set('k', 1);
  return { cache, first: lines[0] };
}

describe('a failing connection to a gateway', { concurrency: true }, () => {
  for (const scheme of ['ws', 'http']) {
    test(`${scheme}: reads go to another gateway when theirs dies, writes do not`, async (t) => {
      const { cache, first } = await overLines(t, scheme, 2, `dies:${scheme}:`);
      first.reset();
      const [reading, writing] = [cache.get('k'), cache.set('other', 2)];
      await assert.rejects(writing, { code: 'ERR_CACHE_CONNECTION' });
      assert.deepEqual([await reading, await cache.get('other')], [1, undefined]);
    });

    test(`${scheme}: reads go to another gateway when theirs is silent`, async (t) => {
      const { cache, first } = await overLines(t, scheme, 2, `silent:${scheme}:`);
      first.silence('down');
      assert.equal(await cache.get('k'), 1);
      assert.notEqual(cache.nodes[0].id, `127.0.0.1:${first.port}`);
    });
  }

  test('a silent WebSocket is replaced, and no call overtakes its writes', async (t) => {
    const { cache, first } = await overLines(t, 'ws', 1, 'replaced:');
    first.silenceExisting('up');
    cache.set('k', 2).catch(() => undefined);
    const isServed = () => cache.set('other', 1, { timeout: 500 }).catch(() => false);
    await until('another key is written', isServed);
    const behind = cache.get('k').catch(() => 'fails');
    assert.equal(await Promise.race([behind, cache.has('other')]), true);
  });
});

test('a client of Redis and a page behind the gateway share one cache', async (t) => {
  const client = createClient({ socket: { host: '127.0.0.1', port: servers.port } });
  const direct = newCache({ engine: redisEngine({ client }) });
  t.after(async () => {
    await direct.close();
    client.destroy();
  });
  const cache = open(t);
  const value = { map: new Map([['a', 1n]]), date: new Date(0) };
  await direct.set('shared', value, '1h');
  assert.deepEqual(await cache.get('shared'), value);
  const { version, expiresAt } = await cache.getEntry('shared');
  assert.equal((await direct.getEntry('shared')).version, version);
  assert.ok(expiresAt > Date.now() + 3_000_000);
  assert.equal(await cache.compareAndSet('shared', version, 'next'), true);
  assert.equal(await direct.get('shared'), 'next');
  assert.equal(await direct.compareAndSet('shared', version, 'late'), false);
  const lease = new LeaseTimer();
  const load = async () => {
    lease.countLoad();
    await letOthersAsk([cache, direct], 'once');
    return 'loaded';
  };
  const both = await Promise.all([cache.getOrSet('once', load), direct.getOrSet('once', load)]);
  assert.deepEqual(both, ['loaded', 'loaded']);
  lease.assertOneLoad();
});

test('near copies are dropped when another client writes or the gateway stops', async (t) => {
  const native = await startGateway(of('redis', servers.ports));
  const near = new TTLCache({ maxSize: 100 });
  t.after(() => near.close());
  t.after(() => native.end());
  const cache = open(t, { url: native.ws, near });
  const other = open(t);
  await cache.connect();
  await other.set('k', 1);
  const one = () => cache.get('k', undefined, { consistency: 'one' });
  const isNear = async () => {
    const { nearHits } = cache.getStats();
    await one();
    return cache.getStats().nearHits > nearHits;
  };
  await until('it is near', isNear);
  await other.set('k', 2);
  await until('it is told', async () => (await one()) === 2);
  await until('it is near again', isNear);
  await native.end();
  const gone = { code: 'ERR_CACHE_CONNECTION' };
  await until('it is emptied', () =>
    one().then(
      () => false,
      () => true,
    ),
  );
  await assert.rejects(cache.get('k'), gone);
});

test('a gateway that comes back is used again', async (t) => {
  const first = await startGateway(of('redis', servers.ports));
  const web = first.at['ws+http'];
  const caches = ['ws', 'http'].map((scheme) => open(t, { url: `${scheme}://${web}` }));
  for (const cache of caches) {
    await cache.set('again', 1);
    assert.equal(cache.nodes[0].state, 'up');
  }
  await first.end();
  for (const cache of caches) {
    await assert.rejects(cache.get('again'), { code: 'ERR_CACHE_CONNECTION' });
    assert.notEqual(cache.nodes[0].state, 'up');
  }
  await withNative(
    { web, env: { ...PATIENCE, TIDECACHE_ENGINE: of('redis', servers.ports) } },
    async () => {
      for (const cache of caches) {
        await until(
          'it is back',
          async () => (await cache.get('again').catch(() => undefined)) === 1,
        );
      }
    },
  );
});

test('a client fails over if its first gateway stops or is down from the start', async (t) => {
  const first = await startGateway(of('redis', servers.ports));
  for (const way of ['ws', 'http']) {
    const cache = open(t, { url: [first[way], gateway[way]] });
    await cache.set(`stand-in ${way}`, 1);
    assert.equal(cache.nodes[0].id, new URL(first[way]).host);
  }
  const caches = ['ws', 'http'].map((way) => open(t, { url: [first[way], gateway[way]] }));
  for (const cache of caches) await cache.connect();
  await first.end();
  for (const [at, way] of ['ws', 'http'].entries()) {
    const read = () => caches[at].get(`stand-in ${way}`).catch(() => undefined);
    await until('the other one answers', async () => (await read()) === 1);
    assert.equal(caches[at].nodes[0].id, new URL(gateway[way]).host);
  }
  // No call fails if the first gateway is down from the start.
  assert.equal(await open(t, { url: [first.ws, gateway.ws] }).get('stand-in ws'), 1);
});

test('calls reject, and never miss, while the engine is down', async (t) => {
  const alone = await RedisServers.start(PROGRAMS.redis);
  const native = await startGateway(of('redis', alone.ports));
  t.after(() => native.end());
  const cache = open(t, { url: native.ws });
  await cache.set('k', 1);
  await alone.stop();
  await assert.rejects(cache.get('k'), { code: 'ERR_CACHE_CONNECTION' });
  await assert.rejects(cache.set('k', 2), { code: 'ERR_CACHE_CONNECTION' });
});

test('a wrong token is ERR_CACHE_AUTH, and a scoped token allows its keys', async (t) => {
  const native = await startGateway(of('redis', servers.ports), {
    env: { TIDECACHE_TOKENS: 'opens-all' },
  });
  t.after(() => native.end());
  for (const url of [native.ws, native.http]) {
    for (const token of [undefined, 'wrong']) {
      const refused = open(t, { url, token });
      await assert.rejects(refused.connect(), { code: 'ERR_CACHE_AUTH' });
      await assert.rejects(refused.get('k'), { code: 'ERR_CACHE_AUTH' });
    }
    const engine = redisEngine({ url });
    const cache = newCache({ engine, token: async () => 'opens-all' });
    t.after(() => cache.close());
    await cache.connect();
    await cache.set('k', 1);
    assert.equal(await cache.get('k'), 1);
  }
});

for (const scheme of ['ws', 'http']) {
  test(`${scheme}: after a failover, tokenFor gives the next gateway what it accepts`, async (t) => {
    const tokens = ['of-the-first', 'of-the-second'];
    const start = (token) =>
      startGateway(of('redis', servers.ports), { env: { TIDECACHE_TOKENS: token } });
    const natives = await Promise.all(tokens.map(start));
    t.after(() => Promise.all(natives.map((native) => native.end())));
    const url = natives.map((native) => native[scheme]);
    const asked = [];
    const tokenFor = async (target) => {
      asked.push(target);
      const at = url.indexOf(target.address);
      if (scheme === 'http') return tokens[at];
      const request = { method: 'POST', headers: { authorization: `Bearer ${tokens[at]}` } };
      return (await (await natives[at].fetch('/v1/tickets', request)).json()).ticket;
    };
    const cache = open(t, { url, tokenFor, token: 'the-cache-overrides-this' });
    await cache.set('failover', scheme);
    await natives[0].end();
    assert.equal(await cache.get('failover'), scheme);
    assert.equal(await cache.get('failover'), scheme);
    assert.deepEqual(
      asked,
      url.map((address) => ({ id: new URL(address).host, address })),
    );
    // A new client gets no ticket of the first gateway.
    const later = newCache({ engine: redisEngine({ url, tokenFor }) });
    t.after(() => later.close());
    await later.connect();
    assert.equal(await later.get('failover'), scheme);
    assert.equal((await natives[1].metrics(tokens[1])).wrong_logins_total, 0);
  });
}

test('connect() rejects if the URL leads to a plain node or to no server', async (t) => {
  await withNative({}, async (node) => {
    for (const url of [node.ws, node.http]) {
      await assert.rejects(open(t, { url }).connect(), { code: 'ERR_CACHE_UNSUPPORTED' });
    }
  });
  const [nobody] = await reservePorts(1);
  for (const url of [`ws://127.0.0.1:${nobody}`, `http://127.0.0.1:${nobody}`]) {
    await assert.rejects(open(t, { url }).connect(), { code: 'ERR_CACHE_CONNECTION' });
  }
});

test('batches work with many keys, and with more bytes than fit a frame', async (t) => {
  const pairs = Array.from({ length: 600 }, (_, at) => [`k${at}`, 'x'.repeat(5000) + at]);
  for (const url of [gateway.ws, gateway.http]) {
    const cache = open(t, { url, prefix: 'many:' });
    await cache.setMany(pairs);
    const found = await cache.getMany(pairs.map(([key]) => key));
    assert.deepEqual([...found], pairs);
    assert.equal(await cache.deleteMany(pairs.map(([key]) => key)), 600);
    const long = new Uint8Array(2 ** 20);
    await assert.rejects(cache.set('long', long), { code: 'ERR_CACHE_TOO_LARGE' });
  }
});

test('clear removes what is below the prefix, and nothing of others', async (t) => {
  const [one, other] = [open(t, { prefix: '[a*]?:' }), open(t, { prefix: 'a:' })];
  await one.set('k', 1);
  await other.set('k', 2);
  await one.clear();
  assert.equal(await one.get('k'), undefined);
  assert.equal(await other.get('k'), 2);
});

test('bad options are refused when the engine is made', () => {
  const invalid = { code: 'ERR_CACHE_INVALID_ARGUMENT' };
  for (const options of [
    { url: 'no url' },
    { url: 'redis://127.0.0.1' },
    { url: [] },
    { url: ['ws://127.0.0.1', 'http://127.0.0.1'] },
    { url: 'ws://user:hush@127.0.0.1' },
    { url: 'ws://127.0.0.1?token=hush' },
    { url: 'ws://127.0.0.1', prefix: 1 },
    { url: 'ws://127.0.0.1', token: 1 },
    { url: 'ws://127.0.0.1', client: {} },
    { url: 'ws://127.0.0.1', WebSocket: {} },
  ]) {
    assert.throws(
      () => redisEngine(options),
      (error) => {
        assert.equal(error.code, invalid.code, JSON.stringify(options));
        return !error.message.includes('hush');
      },
    );
  }
  redisEngine({ url: new URL('wss://127.0.0.1'), WebSocket });
});
