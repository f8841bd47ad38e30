/** A gateway on each kind of engine: `SCAN`, removing keys, and its single database. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { all, gateway, one, open, reached } from '../lib/gateway-client.mjs';

const names = Array.from({ length: 300 }, (_, at) => `${at % 3 === 0 ? 'user*' : 'page'}:${at}`);
const users = names.filter((name) => name.startsWith('user')).sort();

/** Resolves with all keys of a complete `SCAN`. `meanwhile` is called before each step. */
async function scanned(client, options = [], meanwhile = () => undefined) {
  const found = new Set();
  let cursor = '0';
  do {
    await meanwhile();
    const [next, keys] = await one(client, 'SCAN', cursor, ...options);
    keys.forEach((key) => found.add(key));
    cursor = next;
  } while (cursor !== '0');
  return [...found].sort();
}

async function live(t, engine) {
  const native = await gateway(t, engine, { env: { TIDECACHE_PREFIX: 'a[b]*:' } });
  await reached(native);
  const client = await open(t, native);
  await all(client, ...names.map((name) => ['SET', name, 'v']));
  await one(client, 'TC.CLAIM', 'user*:0', 'mine', 60_000);
  assert.deepEqual(await scanned(client, ['COUNT', 50]), [...names].sort());
  let step = 0;
  const meanwhile = () =>
    all(client, ['DEL', `page:${3 * ++step + 1}`], ['SET', `new:${step}`, 'v'], ['PING']);
  const options = ['MATCH', 'user\\*:*', 'COUNT', 20, 'TYPE', 'string'];
  assert.deepEqual(await scanned(client, options, meanwhile), users);
  assert.deepEqual(await scanned(client, ['TYPE', 'hash']), []);
  assert.equal(await one(client, 'UNLINK', ...users), users.length);
  assert.deepEqual(await scanned(client, ['MATCH', 'user*']), []);

  const [, refused, piped] = await all(client, ['SELECT', 1], ['FLUSHDB'], ['GET', 'page:299']);
  for (const answer of [refused, piped, await one(client, 'TC.WIPE')]) {
    assert.match(answer.text, /there is only database 0/);
  }
  assert.deepEqual(await all(client, ['SELECT', 0], ['GET', 'page:298']), ['OK', 'v']);
}

/** Sends commands with more keys than the gateway passes to its engine in one batch. */
async function exceedBatches(t, engine) {
  const native = await gateway(t, engine, { env: { TIDECACHE_PREFIX: 'many:' } });
  await reached(native);
  const client = await open(t, native);
  const keys = Array.from({ length: 1100 }, (_, at) => `k${at}`);
  // Small and large values are read in batches of different sizes.
  const values = keys.map((key, at) => (at < 100 ? key.repeat(500) : key));
  assert.equal(await one(client, 'MSET', ...keys.flatMap((key, at) => [key, values[at]])), 'OK');
  assert.deepEqual(await one(client, 'MGET', ...keys, 'none'), [...values, null]);
  assert.equal(await one(client, 'EXISTS', ...keys, 'none'), keys.length);

  const [cursor, page] = await one(client, 'SCAN', 0, 'COUNT', 1_000_000);
  assert.ok(cursor !== '0' && page.length < keys.length, `one page has ${page.length} keys`);
  assert.deepEqual(await scanned(client, ['COUNT', 1_000_000]), keys.toSorted());
  assert.equal(await one(client, 'DEL', 'none', ...keys), keys.length);
  assert.deepEqual(await scanned(client), []);
}

test('MSET, MGET, EXISTS, SCAN and DEL reach each of 1,100 keys in Redis', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  t.after(() => servers.stop());
  await exceedBatches(t, `redis://127.0.0.1:${servers.port}`);
});

test('MSET, MGET, EXISTS, SCAN and DEL reach each of 1,100 keys in NATS', async (t) => {
  const servers = await NatsServers.start();
  t.after(() => servers.stop());
  await exceedBatches(t, `nats://127.0.0.1:${servers.servers[0].port}/keys`);
});

test('SCAN, UNLINK and SELECT through a gateway to one Redis', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  t.after(() => servers.stop());
  await live(t, `redis://127.0.0.1:${servers.port}`);
  assert.equal(await servers.servers[0].ask('EXISTS', 'a[b]*:page:298'), '1');
});

test('SCAN, UNLINK and SELECT through a gateway to a Redis Cluster', async (t) => {
  const servers = await RedisServers.cluster(PROGRAMS.redis);
  t.after(() => servers.stop());
  await live(t, `redis+cluster://127.0.0.1:${servers.ports[0]}`);
});

test('SCAN, UNLINK and SELECT through a gateway to NATS', async (t) => {
  const servers = await NatsServers.start();
  t.after(() => servers.stop());
  await live(t, `nats://127.0.0.1:${servers.servers[0].port}/keys`);
});
