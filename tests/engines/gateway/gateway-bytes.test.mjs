/**
 * A gateway to one real Redis: its commands over WebSocket, their order, and the values that it
 * shares with direct clients.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { after, before, test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { FRAMES_TYPE } from '../../lib/cluster/node-clients.mjs';
import { commands, replies } from '../../lib/cluster/resp.mjs';
import { program, withNative } from '../../lib/servers/native.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { letTimePass, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';
import { all, gateway, mapOf, one, open, pushed, url, wrapped } from '../lib/gateway-client.mjs';

let redis;
before(async () => {
  redis = await RedisServers.start(PROGRAMS.redis);
});
after(() => redis.stop());

/** Starts a gateway with the test's own prefix, and connects a client to it. */
async function start(t, prefix, options = {}) {
  const native = await gateway(t, url(redis.port), {
    ...options,
    flags: ['--prefix', prefix, ...(options.flags ?? [])],
  });
  return { native, client: await open(t, native, { token: options.token }) };
}

const ask = (...words) => redis.servers[0].ask(...words);
const word = (answer) => answer?.word;

test('a gateway describes its engine in TC.ENGINE, and rejects TC.HELLO', async (t) => {
  const { client } = await start(t, 'hello:');
  const sentMs = Date.now();
  const told = mapOf(await one(client, 'TC.ENGINE', 1));
  assert.match(told.version, /^\d+\.\d+/);
  assert.ok(told.wall > sentMs - 1000 && told.wall < Date.now() + 1000);
  const { engine, protocol, prefix, min_ttl, max_ttl, max_value, watch, servers } = told;
  assert.deepEqual(
    { engine, protocol, prefix, min_ttl, max_ttl, max_value, watch },
    {
      ...{ engine: 'redis', protocol: 1, prefix: 'hello:' },
      ...{ min_ttl: 1, max_ttl: -1, max_value: 1 << 20, watch: 1 },
    },
  );
  assert.deepEqual(servers, [[`127.0.0.1:${redis.port}`, 'up']]);
  assert.equal(word(await one(client, 'TC.ENGINE', 2)), 'UNSUPPORTED');
  const refused = await one(client, 'TC.HELLO', 1, 1);
  assert.match(refused.text, /^UNSUPPORTED .*gateway.*redisEngine\(\{ url \}\)/);
});

test('a node without an engine answers gateway commands with an error', (t) =>
  withNative({}, async (native) => {
    const client = await open(t, native);
    const commands = [['TC.ENGINE', 1], ['TC.FETCH', 'k'], ['TC.WATCH', 'ON'], ['TC.WIPE']];
    for (const words of commands) {
      assert.match((await one(client, ...words)).text, /^UNSUPPORTED this node has no engine/);
    }
    assert.equal(await one(client, 'SET', 'k', 'v'), 'OK');
  }));

test('a cache with a direct Redis client shares all values with the gateway', async (t) => {
  const { native, client } = await start(t, 'shared:');
  const { client: library, end } = LIBRARIES.ioredis.single(redis.port);
  const cache = newCache({
    engine: redisEngine({ client: library, prefix: 'shared:' }),
  });
  t.after(async () => {
    await cache.close();
    end();
  });
  await cache.set('text', 'a text', { ttl: '1h' });
  const [[stored, left]] = await one(client, 'TC.FETCH', 'text');
  assert.ok(left > 3_000_000 && left <= 3_600_000, `${left}`);
  const { version } = await cache.getEntry('text');
  assert.equal(Buffer.from(stored, 'latin1').toString('hex', 4, 20), version);
  assert.equal((await native.fetch('/v1/kv/text')).headers.get('etag'), `"${version}"`);
  // Copy the entry through the gateway. The cache reads the copy, and the version works in both.
  const bytes = Buffer.from(stored, 'latin1');
  assert.equal(await one(client, 'TC.STORE', 'other', bytes, -1), 1);
  assert.equal(await cache.get('other'), 'a text');
  assert.equal(await cache.compareAndSet('other', version, 'next'), true);
  assert.equal(await one(client, 'TC.STORE', 'other', bytes, -1, 'IF', bytes.subarray(4, 20)), 0);
  // The cache reads a plain value from a Redis client as bytes.
  assert.equal(await one(client, 'SET', 'plain', 'abc'), 'OK');
  assert.deepEqual(await cache.get('plain'), new TextEncoder().encode('abc'));
  assert.match(await ask('GET', 'shared:plain'), /abc$/);
  await cache.set('bytes', new TextEncoder().encode('def'));
  assert.equal(await one(client, 'GET', 'bytes'), 'def');
});

test('TC.STORE obeys its conditions and its TTL', async (t) => {
  const { client } = await start(t, 'store:');
  const [first, second, third] = ['a', 'b', 'c'].map((text) => wrapped(text, 1));
  const fetch = (...keys) => one(client, 'TC.FETCH', ...keys);
  assert.deepEqual(await fetch('k', 'l'), [null, null]);
  assert.equal(await one(client, 'TC.STORE', 'k', first.bytes, -1, 'IF', first.version), 0);
  assert.equal(await one(client, 'TC.STORE', 'k', first.bytes, -1, 'NX'), 1);
  assert.equal(await one(client, 'TC.STORE', 'k', second.bytes, -1, 'NX'), 0);
  assert.deepEqual(await fetch('k', 'l', 'k'), [[first.read, -1], null, [first.read, -1]]);
  assert.equal(await one(client, 'TC.STORE', 'k', second.bytes, 3_600_000, 'IF', third.version), 0);
  assert.equal(await one(client, 'TC.STORE', 'k', second.bytes, 3_600_000, 'IF', first.version), 1);
  const [[read, left]] = await fetch('k');
  assert.equal(read, second.read);
  assert.ok(left > 3_000_000 && left <= 3_600_000, `${left}`);
  assert.equal(await one(client, 'TC.EXTEND', 'k', -1), 1);
  assert.deepEqual(await fetch('k'), [[second.read, -1]]);
  assert.equal(await one(client, 'TC.EXTEND', 'k', 30), 1);
  await letTimePass(60);
  assert.deepEqual(await fetch('k'), [null]);
  assert.deepEqual([await one(client, 'TC.EXTEND', 'k', 5), await one(client, 'DEL', 'k')], [0, 0]);
  await one(client, 'TC.STORE', 'k', third.bytes, 3_600_000);
  assert.equal(await one(client, 'DEL', 'k', 'l', 'k'), 1);
  const wrong = [
    ['TC.STORE', 'k', 'no header', 5],
    ['TC.STORE', 'k', first.bytes.subarray(0, 19), 5],
    ['TC.STORE', 'k', Buffer.concat([Buffer.from([0xff, 2]), first.bytes.subarray(2)]), 5],
    ['TC.STORE', 'k', first.bytes, 0],
    ['TC.STORE', 'k', first.bytes, -2],
    ['TC.STORE', 'k', first.bytes, 5, 'IF', 'short'],
    ['TC.STORE', 'k', first.bytes, 5, 'XX'],
    ['TC.EXTEND', 'k', 0],
    ['TC.FETCH'],
    ['TC.FETCH', 'k'.repeat(1025)],
  ];
  for (const words of wrong) {
    assert.equal(word(await one(client, ...words)), 'ERR', words.join(' ').slice(0, 60));
  }
});

test('a value of another application is a FOREIGN error for that key only', async (t) => {
  const { client } = await start(t, 'foreign:');
  await ask('SET', 'foreign:text', 'a text that is longer than any header of ours');
  await ask('RPUSH', 'foreign:list', 'a');
  const { bytes, version, read } = wrapped('ours');
  await one(client, 'TC.STORE', 'k', bytes, -1);
  const [text, list, ours] = await one(client, 'TC.FETCH', 'text', 'list', 'k');
  assert.deepEqual([word(text), word(list), ours], ['FOREIGN', 'FOREIGN', [read, -1]]);
  assert.equal(word(await one(client, 'GET', 'text')), 'FOREIGN');
  const newer = "redis.call('SET', KEYS[1], '\\255\\2' .. string.rep('\\0', 30))";
  await ask('EVAL', newer, 1, 'foreign:newer');
  const [refused] = await one(client, 'TC.FETCH', 'newer');
  assert.match(refused.text, /^FOREIGN .* version 2, and this gateway reads 1: update/);
  const replaced = await one(client, 'TC.STORE', 'text', bytes, -1, 'IF', version);
  assert.equal(word(replaced), 'FOREIGN');
  assert.equal(await one(client, 'TC.STORE', 'text', bytes, -1), 1);
  assert.equal(await one(client, 'GET', 'text'), 'ours');
});

test('a lease has one holder, and TC.WIPE keeps leases and foreign keys', async (t) => {
  // The prefix has every special character of a glob pattern, and must be matched literally.
  const prefix = 'l*[a]?\\-^:';
  const { client } = await start(t, prefix);
  assert.equal(await one(client, 'TC.CLAIM', 'k', 'token', 3_600_000), 1);
  assert.equal(await one(client, 'TC.CLAIM', 'k', 'other', 3_600_000), 0);
  assert.equal(await one(client, 'TC.YIELD', 'k', 'other'), 0);
  const lease = Buffer.from([...Buffer.from(prefix), 0xff, ...Buffer.from('lease:k')]);
  const raw = (...words) =>
    execFileSync('redis-cli', ['-p', redis.port, '-x', ...words], { input: lease }).toString();
  assert.ok(Number(raw('PTTL')) > 3_000_000);
  await Promise.all(Array.from({ length: 150 }, (_, at) => one(client, 'SET', `k${at}`, 'v')));
  await ask('SET', 'lxa:another', 'kept');
  assert.equal(await one(client, 'TC.WIPE'), 'OK');
  assert.equal(await one(client, 'EXISTS', 'k0', 'k149'), 0);
  assert.equal(await ask('GET', 'lxa:another'), 'kept');
  assert.equal(await one(client, 'TC.CLAIM', 'k', 'other', 3_600_000), 0);
  assert.equal(await one(client, 'TC.YIELD', 'k', 'token'), 1);
  assert.equal(await one(client, 'TC.CLAIM', 'k', 'other', 40), 1);
  await letTimePass(80);
  assert.equal(await one(client, 'TC.CLAIM', 'k', 'third', 40), 1);
});

test('two hundred commands at once are answered in their order', async (t) => {
  const { client } = await start(t, 'order:');
  const list = Array.from({ length: 200 }, (_, at) =>
    at % 5 === 4
      ? ['PING', `p${at}`]
      : at % 5 < 2
        ? ['SET', `k${at}`, `v${at}`]
        : ['GET', `k${at}`],
  );
  for (const [, key] of list) await one(client, 'SET', key, `old ${key}`);
  const answers = await all(client, ...list);
  list.forEach(([name, key], at) => {
    const expected = { SET: 'OK', PING: key, GET: `old ${key}` }[name];
    assert.equal(answers[at], expected, `${at} ${name}`);
  });
  // More commands than may be in flight: none is lost, and none is rejected out of order.
  const many = await all(client, ...Array.from({ length: 2000 }, (_, at) => ['GET', `k${at % 2}`]));
  many.forEach((answer, at) => assert.equal(answer, `v${at % 2}`));
});

test('an HTTP request whose replies fill several frames is answered in full', async (t) => {
  const { native, client } = await start(t, 'frames:');
  const value = 'x'.repeat(600_000);
  assert.equal(await one(client, 'SET', 'k', value), 'OK');
  const list = Array.from({ length: 300 }, (_, at) =>
    at % 30 ? ['PING', `p${at}`] : ['GET', 'k'],
  );
  const response = await native.fetch('/v1/frames', {
    method: 'POST',
    headers: { 'content-type': FRAMES_TYPE },
    body: commands(...list),
  });
  const answers = replies(new Uint8Array(await response.arrayBuffer()));
  assert.deepEqual(
    answers,
    list.map(([name, text]) => (name === 'GET' ? value : text)),
  );
  assert.equal(await one(client, 'GET', 'k'), value);
});

test('commands for one key run in order, even if Redis has not cached the scripts', async (t) => {
  const { client } = await start(t, 'turns:');
  for (let round = 0; round < 5; round++) {
    await one(client, 'SET', 'k', 'before');
    await ask('SCRIPT', 'FLUSH');
    const answers = await all(client, ['GET', 'k'], ['SET', 'k', 'after'], ['GET', 'k']);
    assert.deepEqual(answers, ['before', 'OK', 'after']);
  }
});

test('a command with many keys keeps its place in a pipeline', async (t) => {
  const { client } = await start(t, 'many:');
  const keys = Array.from({ length: 100 }, (_, at) => `k${at}`);
  await one(client, 'MSET', ...keys.flatMap((key) => [key, 'before']));
  const [before, , after, , gone] = await all(
    client,
    ['MGET', ...keys],
    ['SET', 'k99', 'after'],
    ['MGET', 'k98', 'k99'],
    ['TC.WIPE'],
    ['MGET', 'k0', 'k99'],
  );
  assert.ok(before.every((value) => value === 'before'));
  assert.deepEqual(after, ['before', 'after']);
  assert.deepEqual(gone, [null, null]);
});

test('TC.WATCH pushes numbered invalidations for the changes of any client', async (t) => {
  const { native, client } = await start(t, 'watch:');
  const other = await open(t, native);
  await one(other, 'HELLO', 2);
  assert.equal(word(await one(other, 'TC.WATCH', 'ON')), 'NOPROTO');
  assert.equal(await one(client, 'TC.WATCH', 'ON'), 'OK');
  await ask('SET', 'watch:by another', 'x');
  await ask('SET', 'elsewhere:k', 'x');
  await one(other, 'TC.CLAIM', 'leased', 'token', 1000);
  await one(other, 'SET', 'by the gateway', 'x');
  await until('both are heard', () => pushed(client).some(([, key]) => key === 'by the gateway'));
  const keys = pushed(client).map(([, key]) => key);
  assert.deepEqual(
    keys.filter((key) => key !== ''),
    ['by another', 'by the gateway'],
  );
  pushed(client).forEach(([, , version, number], at) => {
    assert.deepEqual([version, number], ['\0'.repeat(16), at + 1]);
  });
  assert.equal(await one(client, 'TC.WATCH', 'OFF'), 'OK');
  const count = pushed(client).length;
  const later = await open(t, native);
  assert.equal(await one(later, 'TC.WATCH', 'ON'), 'OK');
  await one(other, 'SET', 'unheard', 'x');
  await until('a later watcher hears it', () => pushed(later).some(([, key]) => key === 'unheard'));
  await one(client, 'PING');
  assert.equal(pushed(client).length, count);
});

test('--engine rejects an invalid URL, or one with a password, and says why', () => {
  const told = (engine, env = {}) => {
    const flags = ['--listen', '127.0.0.1:0', '--check', ...(engine ? ['--engine', engine] : [])];
    const { status, stderr } = spawnSync(program, flags, { env, encoding: 'utf8' });
    assert.ok(!stderr.includes('s3cret'), stderr);
    return status === 0 ? 'right' : stderr;
  };
  assert.match(told('redis://:s3cret@127.0.0.1:1'), /command line/);
  assert.match(told('redis://u:s3cret%zz@127.0.0.1:1'), /command line|escaped/);
  for (const wrong of [
    'http://a',
    'redis://',
    'redis://a:x',
    'redis+sentinel://a:1',
    'nats://a/b.c',
  ]) {
    assert.match(told(wrong), /^tidecache-node: engine: /, wrong);
  }
  // `--check` does not need a running server.
  assert.equal(told('redis+cluster://127.0.0.1:1,127.0.0.1:2'), 'right');
  assert.equal(told('nats://127.0.0.1:1,127.0.0.1:2/pages?replicas=3'), 'right');
  assert.equal(told(undefined, { TIDECACHE_ENGINE: 'redis://:s3cret@127.0.0.1:1' }), 'right');
});
