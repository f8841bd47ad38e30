/** A gateway to a real Redis: tokens, size limits, the HTTP API, and outages of the engine. */
import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { FRAMES_TYPE } from '../../lib/cluster/node-clients.mjs';
import { commands, replies } from '../../lib/cluster/resp.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { gateway, one, open, pushed, reached, url, wrapped } from '../lib/gateway-client.mjs';

const word = (answer) => answer?.word;

async function started(t, more, options) {
  const redis = await RedisServers.start(PROGRAMS.redis, more);
  t.after(() => redis.stop());
  return { redis, native: await gateway(t, url(redis.port), options) };
}

test('a gateway limits each token to its prefix and access', async (t) => {
  const file = path.join(mkdtempSync(path.join(tmpdir(), 'tidecache-')), 'node.toml');
  const tokens = [
    "secret = 'all'",
    "secret = 'reader'\nprefix = 'user:'\naccess = 'read'",
    "secret = 'writer'\nprefix = 'user:'\naccess = 'write'",
  ];
  writeFileSync(file, tokens.map((token) => `[[tokens]]\n${token}\n`).join(''));
  const { native } = await started(t, [], { flags: ['--config', file] });
  const [all, reader, writer, stranger] = await Promise.all(
    ['all', 'reader', 'writer', undefined].map((token) => open(t, native, { token })),
  );
  const { bytes } = wrapped('v');
  assert.equal(word(await one(stranger, 'TC.FETCH', 'user:1')), 'NOAUTH');
  const allowed = [
    [writer, 1, 'TC.STORE', 'user:1', bytes, -1],
    [writer, 1, 'TC.EXTEND', 'user:1', -1],
    [writer, 1, 'TC.CLAIM', 'user:1', 't', 600_000],
    [writer, 1, 'TC.YIELD', 'user:1', 't'],
    [reader, 'v', 'GET', 'user:1'],
    [all, 'OK', 'SET', 'page:1', 'v'],
  ];
  for (const [client, expected, ...words] of allowed) {
    assert.equal(await one(client, ...words), expected, words[0]);
  }
  const refused = [
    [reader, 'TC.STORE', 'user:1', bytes, -1],
    [reader, 'TC.EXTEND', 'user:1', 5],
    [reader, 'TC.CLAIM', 'user:1', 't', 5],
    [reader, 'TC.FETCH', 'user:1', 'page:1'],
    [reader, 'TC.WIPE'],
    [reader, 'DEL', 'user:1'],
    [writer, 'TC.FETCH', 'user:1'],
    [writer, 'TC.STORE', 'page:1', bytes, -1],
    [writer, 'TC.YIELD', 'page:1', 't'],
    [writer, 'TC.HOLD', 'page:1', 't', 1000],
    [writer, 'TC.GUARD', 'page:1'],
    [writer, 'TC.FILL', 'page:1', 'v', 1000, 't'],
    [writer, 'TC.UNGUARD', 'page:1', 't'],
    [writer, 'TC.WIPE'],
    [writer, 'FLUSHDB'],
    [writer, 'TC.WATCH', 'ON'],
  ];
  for (const [client, ...words] of refused) {
    assert.equal(word(await one(client, ...words)), 'NOPERM', words[0]);
  }
  assert.equal(await one(reader, 'TC.WATCH', 'ON'), 'OK');
  await one(all, 'SET', 'page:2', 'x');
  await one(all, 'SET', 'user:2', 'x');
  const heard = () => pushed(reader).map(([, key]) => key);
  await until('its own key is heard', () => heard().includes('user:2'));
  assert.deepEqual(
    heard().filter((key) => key !== ''),
    ['user:2'],
  );
  assert.equal(await one(all, 'TC.WIPE'), 'OK');
});

test('values are limited to 1 MiB with their header, for commands and HTTP', async (t) => {
  const { native } = await started(t);
  const client = await open(t, native);
  const { bytes, read } = wrapped('x'.repeat((1 << 20) - 20));
  assert.equal(await one(client, 'TC.STORE', 'long', bytes, -1), 1);
  assert.deepEqual(await one(client, 'TC.FETCH', 'long'), [[read, -1]]);
  assert.equal(word(await one(client, 'TC.FETCH', 'long', 'long')), 'ERR');
  assert.equal((await one(client, 'MGET', 'long', 'long')).length, 2);
  assert.equal(word(await one(client, 'MGET', ...Array(17).fill('long'))), 'ERR');
  // With its 20-byte header, this value would exceed the limit of every client.
  assert.equal(word(await one(client, 'SET', 'longer', 'x'.repeat((1 << 20) - 19))), 'ERR');
  assert.equal(await one(client, 'SET', 'whole', 'x'.repeat((1 << 20) - 20)), 'OK');
  const put = async (length) =>
    (await native.fetch('/v1/kv/k', { method: 'PUT', body: 'x'.repeat(length) })).status;
  assert.deepEqual([await put((1 << 20) - 20), await put((1 << 20) - 19)], [204, 413]);
  assert.equal((await (await native.fetch('/v1/kv/k')).text()).length, (1 << 20) - 20);
});

test('HTTP: an entry has an ETag and a max-age, and obeys preconditions', async (t) => {
  const { native, redis } = await started(t);
  const at = '/v1/kv/user%3A1';
  const status = async (method, headers = {}) =>
    (await native.fetch(at, { method, headers, body: method === 'PUT' ? 'value' : null })).status;
  assert.equal(await status('GET'), 404);
  assert.equal(await status('PUT', { 'if-match': '*' }), 412);
  assert.equal(await status('PUT', { 'cache-control': 'max-age=3600', 'if-none-match': '*' }), 204);
  assert.equal(await status('PUT', { 'if-none-match': '*' }), 412);
  const got = await native.fetch(at);
  const etag = got.headers.get('etag');
  assert.match(got.headers.get('cache-control'), /^no-cache, max-age=(3600|3[0-5]\d\d)$/);
  assert.equal(await got.text(), 'value');
  assert.equal(await status('GET', { 'if-none-match': etag }), 304);
  assert.equal(await status('HEAD'), 200);
  assert.equal(await status('PUT', { 'if-match': `"${'0'.repeat(32)}"` }), 412);
  assert.equal(await status('PUT', { 'if-match': etag }), 204);
  assert.equal(await status('PUT', { 'if-match': etag }), 412);
  assert.equal(await status('PUT', { 'if-match': '*' }), 204);
  assert.equal(await status('PATCH'), 405);
  assert.equal(await status('DELETE'), 204);
  assert.equal(await status('DELETE'), 404);
  await redis.servers[0].ask('SET', 'tidecache:foreign', 'of another program, and long enough');
  assert.notEqual((await native.fetch('/v1/kv/foreign')).status, 200);
});

test('HTTP: frames and Upstash’s commands reach the engine', async (t) => {
  const { native } = await started(t);
  const post = (where, body, headers = {}) =>
    native.fetch(where, { method: 'POST', body, headers });
  const frames = async (...list) => {
    const reply = await post('/v1/frames', commands(...list), { 'content-type': FRAMES_TYPE });
    return replies(new Uint8Array(await reply.arrayBuffer()));
  };
  const list = Array.from({ length: 200 }, (_, at) => ['SET', `k${at}`, `v${at}`]);
  assert.ok((await frames(...list)).every((answer) => answer === 'OK'));
  assert.deepEqual(await frames(['GET', 'k7'], ['PING'], ['MGET', 'k1', 'none']), [
    ...['v7', 'PONG', ['v1', null]],
  ]);
  const upstash = async (where, body) => (await post(where, JSON.stringify(body))).json();
  assert.deepEqual(await upstash('/', ['GET', 'k3']), { result: 'v3' });
  const told = await upstash('/pipeline', [
    ['SET', 'u', '1', 'EX', 6000, 'NX'],
    ['SET', 'u', '2', 'NX'],
    ['SET', 'u', '3', 'XX', 'PX', 3_600_000],
    ['GET', 'u'],
    ['TTL', 'u'],
    ['EXPIRE', 'u', 1000],
    ['EXISTS', 'u', 'none'],
    ['MSET', 'x', '1', 'y', '2'],
    ['MGET', 'x', 'y'],
    ['TTL', 'none'],
    ['TTL', 'x'],
    ['FLUSHDB'],
    ['MGET', 'x', 'y'],
  ]);
  const [{ result: seconds }] = told.splice(4, 1);
  assert.ok(seconds > 3000 && seconds <= 3600, `${seconds}`);
  assert.deepEqual(
    told,
    ['OK', null, 'OK', '3', 1, 1, 'OK', ['1', '2'], -2, -1, 'OK', [null, null]].map((result) => ({
      result,
    })),
  );
});

test('a gateway reports that its engine is down, and recovers after its restart', async (t) => {
  const { redis, native } = await started(t, [], {
    flags: ['--max-timeout', `${ENDLESS_TIMEOUT_MS}ms`],
  });
  const client = await open(t, native);
  await reached(native);
  assert.equal(await one(client, 'SET', 'k', 'v'), 'OK');
  assert.equal(await one(client, 'TC.WATCH', 'ON'), 'OK');
  await one(client, 'SET', 'marker', 'v');
  await until('changes are heard', () => pushed(client).some(([, key]) => key === 'marker'));
  const before = pushed(client).length;
  await redis.servers[0].stop('SIGKILL');
  await until('a loss is told', () => pushed(client).length > before + 1);
  assert.equal(pushed(client).at(-1)[1], '', 'anything may have changed');
  const other = await open(t, native);
  assert.equal(word(await one(other, 'GET', 'k')), 'ENGINE');
  assert.equal(word(await one(other, 'TC.STORE', 'k', wrapped('v').bytes, -1)), 'ENGINE');
  assert.equal(await one(other, 'PING'), 'PONG');
  const reply = await native.fetch('/v1/kv/k');
  assert.deepEqual([reply.status, reply.headers.has('retry-after')], [503, true]);
  await until('it is not healthy', async () => (await native.fetch('/healthz')).status === 503);
  const { engine_calls_total: calls, engine_failures_total: failures } = await native.metrics();
  assert.ok(calls > failures && failures >= 3, `${calls} ${failures}`);
  await redis.servers[0].start();
  await reached(native);
  assert.equal(await one(other, 'SET', 'k', 'again'), 'OK');
  await until('changes are heard again', async () => {
    await one(other, 'SET', 'heard', 'x');
    return pushed(client).some(([, key]) => key === 'heard');
  });
});

test('a gateway starts even if its engine is down', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  await redis.servers[0].stop();
  const native = await gateway(t, url(redis.port));
  assert.equal((await native.fetch('/healthz')).status, 503);
  await redis.servers[0].start();
  await reached(native);
  assert.equal(await one(await open(t, native), 'SET', 'k', 'v'), 'OK');
});

test('TIDECACHE_ENGINE_PASSWORD logs in, and appears in no log or error', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis, ['requirepass hush-hush']);
  t.after(() => redis.stop());
  const ask = async (env) => {
    const native = await gateway(t, url(redis.port), { env });
    const answer = await one(await open(t, native), 'SET', 'k', 'v');
    assert.ok(!native.lines.join('').includes('hush'), native.lines.join('\n'));
    return answer;
  };
  assert.equal(await ask({ TIDECACHE_ENGINE_PASSWORD: 'hush-hush' }), 'OK');
  for (const env of [{}, { TIDECACHE_ENGINE_PASSWORD: 'hush' }]) {
    const refused = await ask(env);
    assert.equal(word(refused), 'ENGINE');
    assert.ok(!refused.text.includes('hush'), refused.text);
  }
});
