/** `SCAN`, `UNLINK` and `SELECT` on `tidecache-node`, with real Redis clients. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { promisify } from 'node:util';

import { Redis as Upstash } from '@upstash/redis';
import { Redis as IoRedis } from 'ioredis';
import { createClient } from 'redis';

import { forSeeds } from '../lib/random.mjs';
import { withNative } from '../lib/servers/native.mjs';
import { PROGRAMS, RedisServers } from '../lib/servers/redis-servers.mjs';

const run = promisify(execFile);
const names = Array.from({ length: 2000 }, (_, at) => `${at % 4 === 0 ? 'user' : 'page'}:${at}`);
const users = names.filter((name) => name.startsWith('user')).sort();

/** Collects the keys from all batches of a scan, and sorts them. */
async function gathered(steps) {
  const all = [];
  for await (const keys of steps) all.push(...keys);
  return all.sort();
}

/** Opens an ioredis client that is closed when the test ends. */
function open(t, port, options = {}) {
  const redis = new IoRedis({ port, ...options });
  redis.on('error', () => undefined);
  t.after(() => redis.disconnect());
  return redis;
}

test('clients find all keys by SCAN, and remove them by UNLINK', (t) =>
  withNative({}, async (native) => {
    const redis = open(t, native.respPort);
    await redis.mset(Object.fromEntries(names.slice(0, 500).map((name) => [name, 'v'])));
    await redis.pipeline(names.slice(500).map((name) => ['set', name, 'v'])).exec();
    const client = createClient({ socket: { port: native.respPort } });
    client.on('error', () => undefined);
    await client.connect();
    t.after(() => client.destroy());
    const options = { MATCH: 'user:*', COUNT: 100, TYPE: 'string' };
    assert.deepEqual(await gathered(client.scanIterator(options)), users);
    const stream = redis.scanStream({ match: 'user:*', count: 7 });
    assert.deepEqual(await gathered(stream), users);
    assert.deepEqual(await gathered(redis.scanStream()), [...names].sort());
    const cli = ['-p', String(native.respPort), '--scan', '--pattern', 'user:*'];
    const { stdout } = await run('redis-cli', cli);
    assert.deepEqual(stdout.trim().split('\n').sort(), users);
    const upstash = new Upstash({ url: native.http, token: 'none', enableTelemetry: false });
    const byHttp = [];
    for (let cursor = '0', keys; cursor !== '0' || keys === undefined; byHttp.push(...keys))
      [cursor, keys] = await upstash.scan(cursor, { match: 'user:*', count: 1000 });
    assert.deepEqual(byHttp.sort(), users);
    assert.equal(await client.unlink(users), users.length);
    assert.equal(await redis.dbsize(), names.length - users.length);
    assert.deepEqual(await gathered(redis.scanStream({ match: 'user:*' })), []);
  }));

test('a command may name 16,000 keys', (t) =>
  withNative({}, async (native) => {
    const redis = open(t, native.respPort);
    const keys = Array.from({ length: 16_000 }, (_, at) => `shop:session:${at}`);
    assert.equal(await redis.mset(keys.flatMap((key, at) => [key, at])), 'OK');
    assert.deepEqual(
      await redis.mget(keys),
      keys.map((_, at) => String(at)),
    );
    assert.equal(await redis.exists(keys), keys.length);
    assert.equal(await redis.unlink(keys), keys.length);
    assert.equal(await redis.dbsize(), 0);
    const described = await redis.command('INFO', ...keys.slice(0, 99), 'get');
    assert.deepEqual([described.length, described[98], described[99][0]], [100, null, 'get']);
    await assert.rejects(redis.command('INFO', ...keys), /wrong number of arguments/);
  }));

test('MATCH finds the same keys as in Redis', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  await forSeeds(1, (chance) =>
    withNative({}, async (native) => {
      const text = (letters, most) =>
        Array.from({ length: 1 + chance.below(most) }, () => chance.pick(letters)).join('');
      const clients = [redis.port, native.respPort].map((port) => open(t, port));
      const keys = Array.from({ length: 400 }, () => text('abc-]^\\*', 5));
      await Promise.all(clients.map((client) => client.mset(keys.flatMap((key) => [key, 'v']))));
      for (let round = 0; round < 1000; round++) {
        const match = text('aabc-]^\\*?[*[', 7);
        const [expected, found] = await Promise.all(
          clients.map((client) => gathered(client.scanStream({ match, count: 1000 }))),
        );
        assert.deepEqual(found, expected, `by ${match}`);
      }
    }),
  );
});

test('commands in another database change nothing in database 0', (t) =>
  withNative({}, async (native) => {
    const shop = open(t, native.respPort);
    await shop.mset(Object.fromEntries(names.slice(0, 100).map((name) => [name, 'full'])));
    const refused = /ERR DB index is out of range: there is only database 0/;
    const tests = open(t, native.respPort, { db: 1 });
    await assert.rejects(tests.flushdb(), refused);
    const redis = await createClient({ url: `redis://${native.at.resp}/1` })
      .on('error', () => undefined)
      .connect();
    await assert.rejects(redis.get(names[0]), refused);
    redis.destroy();
    await assert.rejects(tests.get(names[0]), refused);
    const piped = await tests.pipeline().select(2).flushdb().del(names[0]).set('a', 'b').exec();
    for (const [error] of piped.slice(1)) assert.match(error.message, refused);
    await tests
      .multi()
      .select(3)
      .flushdb()
      .exec()
      .catch(() => undefined);
    const wire = native.connect().say('SELECT 1\r\nHELLO 3\r\nRESET\r\nFLUSHDB\r\nQUIT\r\n');
    await wire.closed;
    assert.match(wire.text, /-ERR DB index[^\n]*there is only database 0[^\n]*\r\n\+OK\r\n$/);
    const body = JSON.stringify([['SELECT', 1], ['FLUSHDB'], ['DBSIZE']]);
    for (const where of ['/pipeline', '/multi-exec']) {
      const answers = await (await native.fetch(where, { method: 'POST', body })).json();
      for (const { error } of answers.slice(1)) assert.match(error, refused);
    }
    assert.equal(await shop.dbsize(), 100);
    assert.equal(await tests.select(0), 'OK');
    assert.equal(await tests.get(names[0]), 'full');
  }));
