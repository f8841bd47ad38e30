/** Redis compatibility: a node, a multi-threaded node and a gateway reply as a real Redis does. */
import assert from 'node:assert/strict';
import net from 'node:net';
import { after, before, test } from 'node:test';

import { jsonCodec } from '../../pkg/cluster.js';
import { PATIENT, newCache } from '../lib/cluster/patient-caches.mjs';
import { Refused, replies } from '../lib/cluster/resp.mjs';
import { Native, Wire } from '../lib/servers/native.mjs';
import { NatsServers } from '../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../lib/servers/redis-servers.mjs';
import { until } from '../lib/wait.mjs';

const latin1 = (bytes) => Buffer.from(bytes).toString('latin1');

let redis;
let nats;
let servers;
before(async () => {
  redis = await RedisServers.start(PROGRAMS.redis);
  nats = await NatsServers.start();
  const bucket = ['--engine', `nats://127.0.0.1:${nats.servers[0].port}`];
  const engine = { TIDECACHE_ENGINE: `redis://127.0.0.1:${redis.port}`, TIDECACHE_PREFIX: 'g:' };
  servers = {
    'a node': await Native.start({ flags: PATIENT }),
    'a node with threads': await Native.start({ flags: ['--threads', '3'] }),
    'a gateway': await Native.start({ env: engine, flags: PATIENT }),
    'a gateway to NATS': await Native.start({ flags: [...bucket, ...PATIENT] }),
  };
  await until(
    'it has reached its engine',
    async () => (await servers['a gateway'].fetch('/healthz')).ok,
  );
});
after(async () => {
  await Promise.all(Object.values(servers).map((server) => server.end()));
  await Promise.all([redis.stop(), nats.stop()]);
});

/** Sends each line as a command on a new connection, and resolves with the replies. */
async function said(port, lines) {
  const wire = new Wire(net.connect(port, '127.0.0.1'));
  for (const line of [...lines, 'QUIT']) {
    const words = line.split(' ');
    const text = words.map((word) => `$${word.length}\r\n${word}\r\n`).join('');
    wire.say(`*${words.length}\r\n${text}`);
  }
  await wire.closed;
  const all = replies(Buffer.from(wire.text, 'latin1'), latin1);
  return all.map((reply) => (reply instanceof Refused ? `-${reply.text}` : reply));
}

/** Asserts that each server gives the same replies to these commands as Redis. */
async function same(lines) {
  const start = performance.now();
  const expected = await said(redis.port, ['FLUSHDB', ...lines]);
  for (const [name, server] of Object.entries(servers)) {
    const answers = await said(server.respPort, ['FLUSHDB', ...lines]);
    // The seconds that may have passed between a write and its `TTL`: none on an idle machine.
    const seconds = Math.round((performance.now() - start) / 1000);
    for (const [at, line] of ['FLUSHDB', ...lines].entries()) {
      const isLife = line.startsWith('TTL') && answers[at] > 0 && expected[at] > 0;
      if (isLife && Math.abs(answers[at] - expected[at]) <= seconds) continue;
      assert.deepEqual([name, line, answers[at]], [name, line, expected[at]]);
    }
  }
}

test('SET and its older forms', () =>
  same([
    ...[
      'SET a 1 EX 60',
      'SET a 2 KEEPTTL',
      'TTL a',
      'SET a 3 GET',
      'SET b 1 GET',
      'SET a 4 NX GET',
    ],
    ...['GET a', 'SET a 5 XX GET EX 50', 'TTL a', 'SET x 1 XX GET', 'GET x', 'SET a 6 EX 0'],
    ...[
      'SET a 6 EX 10 KEEPTTL',
      'SET a 6 EX 10 PX 10',
      'SET a 6 EXAT 1',
      'GET a',
      'SET a 6 EXAT 0',
    ],
    ...['SET a 6 NX XX', 'SET a 6 NOPE', 'SET a', 'SETEX a 60 7', 'TTL a', 'SETEX a 0 7'],
    ...['SETEX a x 7', 'PSETEX a 60000 8', 'TTL a', 'SETNX a 9', 'SETNX c 9', 'GETSET a 10'],
    ...['GETSET none 1', 'GET a', 'GETEX a EX 60', 'TTL a', 'GETEX a PX 1 EX 1', 'GETEX a NOPE 1'],
    ...['GETEX x', 'GETEX a', 'STRLEN a', 'STRLEN x', 'TYPE a', 'TYPE x', 'APPEND a bc'],
    ...['GET a', 'TTL a', 'APPEND new x', 'GET new', 'TOUCH a x new', 'ECHO hello', 'ECHO'],
  ]));

test('GETDEL returns a value once', () => same(['SET a 1', 'GETDEL a', 'GETDEL a', 'EXISTS a']));

test('counters', () =>
  same([
    ...['INCR n', 'INCRBY n 41', 'DECR n', 'DECRBY n 50', 'GET n', 'INCRBY n x', 'INCR n n'],
    ...['SET t abc', 'INCR t', 'SET t 007', 'INCR t', 'SET t 9223372036854775807', 'INCR t'],
    ...['DECR t', 'EXPIRE n 60', 'INCR n', 'TTL n', 'SET e 5 EX 60', 'INCR e', 'TTL e'],
  ]));

test('counters are exact in all 64 bits', () => {
  const edges = [0n, 1n, 10n ** 9n - 1n, 10n ** 9n, 2n ** 53n + 1n, 10n ** 18n, 2n ** 63n - 1n];
  const numbers = [...edges, ...edges.map((edge) => -edge), -(2n ** 63n)];
  const texts = [...numbers, 2n ** 63n, -(2n ** 63n) - 1n, 10n ** 19n, '-0', '+1', '1.0', '-'];
  const counts = [1n, -1n, 10n ** 9n + 1n, -(2n ** 63n)];
  const sum = (text, count) => [`SET n ${text}`, `INCRBY n ${count}`, 'GET n'];
  return same(texts.flatMap((text) => counts.flatMap((count) => sum(text, count))));
});

test('a rate limiter sets its TTL only on the first request', () =>
  same([
    ...['INCR r', 'EXPIRE r 60 NX', 'TTL r', 'INCR r', 'EXPIRE r 70 NX', 'TTL r', 'EXPIRE r 50 GT'],
    ...['EXPIRE r 70 GT', 'TTL r', 'EXPIRE r 80 LT', 'EXPIRE r 40 LT', 'TTL r', 'EXPIRE r 45 XX'],
    ...['EXPIRE none 1 NX', 'PERSIST r', 'PERSIST r', 'EXPIRE r 9 XX', 'EXPIRE r 9 GT'],
    ...['EXPIRE r 9 LT', 'TTL r', 'PEXPIRE r 60000 XX', 'TTL r', 'EXPIREAT r 1', 'EXISTS r'],
    ...['SET s 1 EX 60', 'GETEX s PERSIST', 'EXPIRE s 9 XX', 'PERSIST s'],
  ]));

test('transactions', () =>
  same([
    ...['MULTI', 'SET a 1', 'INCR a', 'GET a', 'EXEC', 'GET a', 'MULTI', 'EXEC', 'EXEC', 'DISCARD'],
    ...[
      'MULTI',
      'MULTI',
      'SET a 9',
      'DISCARD',
      'GET a',
      'MULTI',
      'SET a 8',
      'GET',
      'EXEC',
      'GET a',
    ],
    ...['SET t x', 'MULTI', 'INCR t', 'MGET a t none', 'DEL a t', 'EXEC', 'EXISTS a t'],
    ...['MULTI', 'SET k 1', 'QUIT'],
  ]));

test("the commands of Django's RedisCache", () =>
  same([
    ...['SET :1:a 1 EX 300', 'SET :1:a 2 NX EX 300', 'SET :1:b {} NX EX 300', 'GET :1:a'],
    ...['EXISTS :1:a', 'INCRBY :1:a 10', 'INCRBY :1:a -3', 'INCRBY :1:b 1', 'EXPIRE :1:a 60'],
    ...['EXPIRE :1:x 60', 'PERSIST :1:a', 'PERSIST :1:a', 'EXPIRE :1:a 0', 'GET :1:a'],
    ...['SET :1:f 1', 'PERSIST :1:f', 'SET :1:g 1 NX', 'DEL :1:f', 'DEL :1:f', 'MULTI'],
    ...['MSET :1:m 1 :1:n 2', 'EXPIRE :1:m 300', 'EXPIRE :1:n 300', 'EXEC', 'MGET :1:m :1:n :1:x'],
    ...['MULTI', 'MSET :1:m 3', 'EXPIRE :1:m 0', 'EXEC', 'GET :1:m', 'DEL :1:n :1:x', 'FLUSHDB'],
    'GET :1:g',
  ]));

test('programs in other languages share JSON with a cache on a node', async (t) => {
  const node = servers['a node'];
  const cache = newCache({ nodes: [node.ws], codec: jsonCodec });
  t.after(() => cache.close());
  await cache.set('own', { a: [1, null] });
  assert.equal((await said(node.respPort, ['GET own']))[0], '{"a":[1,null]}');
  assert.deepEqual(await (await node.fetch('/v1/kv/own')).json(), { a: [1, null] });
  await said(node.respPort, ['SET resp {"b":2}', 'INCRBY count 3', 'SET text hello']);
  const headers = { 'content-type': 'application/json' };
  await node.fetch('/v1/kv/http', { method: 'PUT', headers, body: '"Zoë"' });
  const found = await cache.getMany(['resp', 'count', 'http']);
  assert.deepEqual([...found.values()], [{ b: 2 }, 3, 'Zoë']);
  await assert.rejects(cache.get('text'), { code: 'ERR_CACHE_SERIALIZATION', key: 'text' });
});

test('INFO reports a redis_version', async () => {
  for (const { respPort } of Object.values(servers)) {
    const [info] = await said(respPort, ['INFO']);
    assert.match(info, /^redis_version:7\.\d/m);
  }
});

test('KEYS returns the keys that match', async () => {
  const names = Array.from({ length: 3000 }, (_, at) => `user:${at}`);
  for (const [name, { respPort }] of Object.entries(servers)) {
    const lines = [
      'FLUSHALL',
      'SET page 1',
      `MSET ${names.join(' 1 ')} 1`,
      'KEYS user:*',
      'KEYS x',
    ];
    const [, , , keys, none] = await said(respPort, lines);
    assert.deepEqual([name, keys.sort(), none], [name, [...names].sort(), []]);
    const [count] = await said(respPort, [`DEL ${names.join(' ')}`]);
    assert.equal(count, 3000);
  }
});

test('MGET returns more than 1 MiB, and errors explain unsupported commands', async () => {
  const value = 'x'.repeat(300_000);
  for (const { respPort } of Object.values(servers)) {
    const lines = [...'abcdefgh'].map((key) => `SET ${key} ${value}`);
    const all = await said(respPort, [...lines, 'MGET a b c d e f g h']);
    assert.deepEqual(all[8], Array(8).fill(value));
    const [script, channel, list, secret] = await said(respPort, [
      ...['EVAL return(1) 0', 'PUBLISH c m', 'lpush k v', 'hunter2'],
    ]);
    assert.match(script, /^-ERR unknown command 'eval': this cache runs no scripts$/);
    assert.match(channel, /'publish': this cache has no channels/);
    assert.match(list, /'lpush': the values of this cache are strings/);
    assert.equal(secret, '-ERR unknown command');
  }
});
