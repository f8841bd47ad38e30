/** A gateway's connection to its engine, when servers or connections become unresponsive. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { inspect } from 'node:util';

import { TcpProxy } from '../../lib/proxy.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { of } from '../../lib/servers/gateway.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, letTimePass, until } from '../../lib/wait.mjs';
import { all, gateway, one, open, reached, url } from '../lib/gateway-client.mjs';

/** Resolves with a gateway whose calls have no timeout, and a client of it. */
async function connected(t, engine, env) {
  const flags = ['--max-timeout', `${ENDLESS_TIMEOUT_MS}ms`];
  const native = await gateway(t, engine, { flags, env });
  await reached(native);
  return { native, client: await open(t, native) };
}

/** Resolves with servers that are stopped when the test ends. */
async function own(t, starting) {
  const servers = await starting;
  t.after(() => servers.stop());
  return servers;
}

const unhealthy = (native) =>
  until('it is not healthy', async () => (await native.fetch('/healthz')).status === 503);

describe('a gateway', { concurrency: true }, () => {
  for (const [scheme, start] of Object.entries({
    redis: () => RedisServers.start(PROGRAMS.redis),
    nats: () => NatsServers.start(),
  })) {
    test(`replaces a silent connection to ${scheme}, and repeats only reads`, async (t) => {
      const line = await TcpProxy.start((await own(t, start())).servers[0].port);
      const { client } = await connected(t, of(scheme, [line.port]));
      t.after(() => line.close());
      assert.equal(await one(client, 'SET', 'a', 'before'), 'OK');
      line.silenceExisting('up', 'down');
      const [read, written] = await all(client, ['GET', 'a'], ['SET', 'b', 'lost']);
      assert.equal(read, 'before');
      // On a busy machine the connection may be replaced before the write arrives.
      const expected = written === 'OK' ? 'lost' : null;
      assert.equal(await one(client, 'GET', 'b'), expected);
      assert.equal(await one(client, 'SET', 'b', 'after'), 'OK');
    });
  }

  test('repeats reads that have spent half of max_timeout on a silent connection', async (t) => {
    const line = await TcpProxy.start((await own(t, RedisServers.start(PROGRAMS.redis))).port);
    const native = await gateway(t, of('redis', [line.port]), { flags: ['--max-timeout', '24s'] });
    t.after(() => line.close());
    await reached(native);
    const client = await open(t, native);
    assert.equal(await one(client, 'SET', 'a', 'before'), 'OK');
    line.silence('up', 'down');
    const reads = all(client, ['GET', 'a'], ['GET', 'b'], ['GET', 'c']);
    await letTimePass(12_000);
    line.mend();
    assert.deepEqual(await reads, ['before', null, null]);
  });

  test('is unhealthy while a master hangs, serves the others, and fails over', async (t) => {
    const cluster = await own(t, RedisServers.cluster(PROGRAMS.redis));
    const { native, client } = await connected(t, of('redis+cluster', [cluster.ports[1]]));
    // The second master is the only seed, and has the slot of {c}; the first has that of {b}.
    const silent = cluster.servers[1];
    const replicaPort = Number((await silent.ask('ROLE')).split('\n')[3]);
    await freeze(silent.child);
    await unhealthy(native);
    assert.equal(await one(client, 'SET', '{b}', 'other'), 'OK');
    const waiting = one(client, 'GET', '{c}');
    const replica = cluster.servers.find(({ port }) => port === replicaPort);
    assert.equal(await replica.ask('CLUSTER', 'FAILOVER', 'TAKEOVER'), 'OK');
    assert.equal(await waiting, null);
    assert.equal(await one(client, 'SET', '{c}', 'followed'), 'OK');
    assert.equal(await replica.ask('EXISTS', 'tidecache:{c}'), '1');
    await reached(native);
  });

  test('shares requests to its engine among concurrent handshakes', async (t) => {
    const [server] = (await own(t, RedisServers.start(PROGRAMS.redis))).servers;
    const { client } = await connected(t, url(server.port));
    await server.ask('CONFIG', 'RESETSTAT');
    client.socket.send(Buffer.from('*2\r\n$9\r\nTC.ENGINE\r\n$1\r\n1\r\n'.repeat(50)));
    for (const reply of await client.take(50)) assert.match(inspect(reply), /'redis'/);
    // The handshakes may start in several batches, and a new connection sends `INFO` too.
    const [, calls] = /cmdstat_info:calls=(\d+),/.exec(await server.ask('INFO', 'commandstats'));
    assert.ok(Number(calls) < 25, `${calls} requests for 50 handshakes`);
  });

  test('keeps a write waiting while Redis pauses writes', async (t) => {
    const [server] = (await own(t, RedisServers.start(PROGRAMS.redis))).servers;
    const { native, client } = await connected(t, url(server.port));
    await server.ask('CLIENT', 'PAUSE', `${ENDLESS_TIMEOUT_MS}`, 'WRITE');
    const writing = one(client, 'SET', 'k', 'v');
    await unhealthy(native);
    await server.says('INFO clients', (text) => text.includes('blocked_clients:2'));
    await server.ask('CLIENT', 'UNPAUSE');
    assert.equal(await writing, 'OK');
  });

  test('skips an unresponsive sentinel, and uses a sentinel password and a database', async (t) => {
    const [master] = (await own(t, RedisServers.start(PROGRAMS.redis))).servers;
    const lines = [`sentinel monitor main 127.0.0.1 ${master.port} 1`, 'requirepass hush-hush'];
    const start = async () => (await own(t, RedisServers.start(PROGRAMS.redis, lines))).servers[0];
    const [first, second] = [await start(), await start()];
    await freeze(first.child);
    const engine = `${of('redis+sentinel', [first.port, second.port])}/main/3`;
    const env = { TIDECACHE_ENGINE_SENTINEL_PASSWORD: 'hush-hush' };
    const { native, client } = await connected(t, engine, env);
    assert.equal(await one(client, 'SET', 'k', 'v'), 'OK');
    assert.equal(await master.ask('-n', '3', 'EXISTS', 'tidecache:k'), '1');
    assert.doesNotMatch(native.lines.join(''), /hush/);
    for (const wrong of [{}, { TIDECACHE_ENGINE_SENTINEL_PASSWORD: 'hush' }]) {
      const other = await gateway(t, `${of('redis+sentinel', [second.port])}/main`, { env: wrong });
      const { text } = await one(await open(t, other), 'GET', 'k');
      assert.match(text, /^ENGINE .*engine_sentinel_password/);
    }
  });
});
