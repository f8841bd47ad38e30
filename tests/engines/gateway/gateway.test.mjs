/** The gateway, `tidecache-node --engine`, over RESP, WebSocket and HTTP. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import '../../lib/untracked.mjs';
import { Client } from '../../lib/cluster/node-clients.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { of, startGateway } from '../../lib/servers/gateway.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';

let servers;
let gateway;
before(async () => {
  servers = await RedisServers.start(PROGRAMS.redis);
  gateway = await startGateway(of('redis', servers.ports));
});
after(async () => {
  await gateway.end();
  await servers.stop();
});

/** Sends text over TCP, and resolves with the replies once they end with `end`. */
async function say(text, end, native = gateway) {
  const wire = native.connect();
  try {
    return await wire.say(text).heard(end);
  } finally {
    wire.end();
  }
}

test('the standard commands act on the engine, behind the header that all engines write', async () => {
  assert.equal(await say('SET a hello\r\nGET a\r\n', 'hello\r\n'), '+OK\r\n$5\r\nhello\r\n');
  const stored = await servers.servers[0].ask('GET', 'tidecache:a');
  assert.match(stored, /hello$/);
  assert.equal(await servers.servers[0].ask('STRLEN', 'tidecache:a'), '25');
  assert.equal(
    await say('SET a b NX\r\nSET a c XX PX 3600000\r\nGET a\r\n', 'c\r\n'),
    '$-1\r\n+OK\r\n$1\r\nc\r\n',
  );
  assert.match(await say('PTTL a\r\n', '\r\n'), /^:3[0-6]\d{5}\r\n$/);
  assert.match(
    await say('EXPIRE a 7200\r\nTTL a\r\nEXISTS a none\r\n', '\r\n:1\r\n'),
    /^:1\r\n:(?:6[6-9]|7[0-2])\d\d\r\n:1\r\n$/,
  );
  assert.equal(
    await say('MSET x 1 y 2\r\nMGET x none y\r\nDEL x y none\r\n', ':2\r\n'),
    '+OK\r\n*3\r\n$1\r\n1\r\n$-1\r\n$1\r\n2\r\n:2\r\n',
  );
  assert.equal(await say('TTL none\r\nPTTL x\r\n', ':-2\r\n:-2\r\n'), ':-2\r\n:-2\r\n');
  assert.match(await say('DBSIZE\r\n', '\r\n'), /^-UNSUPPORTED /);
  assert.match(await say('TC.GET a\r\n', '\r\n'), /^-UNSUPPORTED this is a gateway/);
  assert.equal(await say('FLUSHDB\r\nGET a\r\n', '$-1\r\n'), '+OK\r\n$-1\r\n');
});

test('a pipeline is answered in order, whichever command finishes first', async () => {
  const count = 3000;
  const lines = [];
  const expected = [];
  for (let at = 0; at < count; at++) {
    lines.push(`SET p${at % 50} v${at}`, 'PING', `GET p${at % 50}`);
    expected.push('+OK\r\n', '+PONG\r\n');
  }
  const told = await say(`${lines.join('\r\n')}\r\nPING end\r\n`, '$3\r\nend\r\n');
  const kinds = told.match(/\+OK\r\n\+PONG\r\n\$\d+\r\nv\d+\r\n/g);
  assert.equal(kinds.length, count);
  assert.equal((await gateway.metrics()).engine_failures_total, 0);
});

test('a client that half-closes its connection still gets its replies', async () => {
  const wire = gateway.connect();
  wire.socket.end('SET half v\r\nGET half\r\n');
  await wire.closed;
  assert.equal(wire.text, '+OK\r\n$1\r\nv\r\n');
});

test('the TC commands support conditions, TTLs and leases', async () => {
  const client = await Client.open(gateway.ws);
  const header = (mark) => Buffer.concat([Buffer.from([0xff, 1, 0, 0]), Buffer.alloc(16, mark)]);
  const one = async (words) => (await client.ask(words))[0];
  assert.equal(
    await one(['TC.STORE', 'e', Buffer.concat([header(1), Buffer.from('one')]), '-1']),
    1,
  );
  assert.equal(await one(['TC.STORE', 'e', header(2), '-1', 'NX']), 0);
  assert.equal(await one(['TC.STORE', 'e', header(2), '600000', 'IF', Buffer.alloc(16, 9)]), 0);
  assert.equal(await one(['TC.STORE', 'e', header(3), '600000', 'IF', Buffer.alloc(16, 1)]), 1);
  assert.equal(await one(['TC.EXTEND', 'e', '-1']), 1);
  assert.equal(await servers.servers[0].ask('PTTL', 'tidecache:e'), '-1');
  assert.equal(await one(['TC.EXTEND', 'none', '5']), 0);
  assert.equal(await one(['TC.CLAIM', 'e', 'mine', '600000']), 1);
  assert.equal(await one(['TC.CLAIM', 'e', 'other', '600000']), 0);
  assert.equal(await one(['TC.YIELD', 'e', 'other']), 0);
  assert.equal(await one(['TC.YIELD', 'e', 'mine']), 1);
  assert.match((await one(['TC.STORE', 'e', 'no header', '5'])).text, /header/);
  await servers.servers[0].ask('SET', 'tidecache:foreign', 'a text that is longer than a header');
  assert.equal((await one(['GET', 'foreign'])).word, 'FOREIGN');
  const [list] = await client.ask(['TC.FETCH', 'foreign', 'none']);
  assert.equal(list[0].word, 'FOREIGN');
  assert.equal(list[1], null);
  await client.close();
});

test('HTTP: entries are resources, and the engine checks preconditions', async () => {
  const put = (key, body, headers = {}) =>
    gateway.fetch(`/v1/kv/${key}`, { method: 'PUT', body, headers });
  const stored = await put('r', 'one', { 'cache-control': 'max-age=3600' });
  assert.equal(stored.status, 204);
  const tag = stored.headers.get('etag');
  const got = await gateway.fetch('/v1/kv/r');
  assert.equal(await got.text(), 'one');
  assert.equal(got.headers.get('etag'), tag);
  assert.match(got.headers.get('cache-control'), /^no-cache, max-age=(?:3600|3[0-5]\d\d)$/);
  assert.equal(
    (await gateway.fetch('/v1/kv/r', { headers: { 'if-none-match': tag } })).status,
    304,
  );
  assert.equal((await put('r', 'two', { 'if-none-match': '*' })).status, 412);
  assert.equal((await put('r', 'two', { 'if-match': `"${'0'.repeat(32)}"` })).status, 412);
  assert.equal((await put('r', 'two', { 'if-match': tag })).status, 204);
  assert.equal((await put('r', 'three', { 'if-match': tag })).status, 412);
  assert.equal((await put('none', 'x', { 'if-match': '*' })).status, 412);
  assert.equal((await put('r', 'x'.repeat(2 ** 20 + 1))).status, 413);
  const remove = (headers = {}) => gateway.fetch('/v1/kv/r', { method: 'DELETE', headers });
  assert.equal((await remove({ 'if-match': tag })).status, 400);
  assert.equal((await remove()).status, 204);
  assert.equal((await remove()).status, 404);
  assert.equal((await gateway.fetch('/v1/kv/r')).status, 404);
  const body = JSON.stringify([['SET', 'u', 1], ['GET', 'u'], ['GET', 'none'], ['NOPE']]);
  const told = await (await gateway.fetch('/pipeline', { method: 'POST', body })).json();
  assert.deepEqual(told.slice(0, 3), [{ result: 'OK' }, { result: '1' }, { result: null }]);
  assert.match(told[3].error, /unknown command/);
});

test('TC.WATCH pushes the writes of other clients, only below the prefix', async () => {
  const client = await Client.open(gateway.ws);
  client.send('TC.WATCH', 'ON');
  // An invalidation of all keys may be pushed before the `OK`.
  for (let told; told !== 'OK'; [told] = await client.take(1)) assert.notEqual(told?.word, 'ERR');
  await servers.servers[0].ask('SET', 'tidecache:seen', 'x');
  await servers.servers[0].ask('SET', 'other:unseen', 'x');
  await say('SET by-gateway v\r\n', '+OK\r\n');
  const keys = [];
  while (!keys.includes('by-gateway')) {
    const [{ values }] = await client.take(1);
    // An invalidation without a key means that all copies must be dropped.
    if (values[0] === 'invalidate' && values[1]) keys.push(values[1]);
  }
  assert.deepEqual(keys, ['seen', 'by-gateway']);
  client.send('TC.WATCH', 'OFF');
  await client.take(1);
  await say('SET by-gateway w\r\n', '+OK\r\n');
  assert.deepEqual(await client.ask(['PING']), ['PONG']);
  await client.close();
});

test('a gateway is unhealthy while its engine is down, and then recovers', async () => {
  const alone = await RedisServers.start(PROGRAMS.valkey);
  const native = await startGateway(of('redis', alone.ports));
  try {
    await until('it is healthy', async () => (await native.fetch('/healthz')).status === 200);
    await alone.servers[0].stop();
    await until('it is unhealthy', async () => (await native.fetch('/healthz')).status === 503);
    assert.match(await say('GET a\r\n', '\r\n', native), /^-ENGINE /);
    const refused = await native.fetch('/v1/kv/a');
    assert.deepEqual([refused.status, refused.headers.get('retry-after')], [503, '1']);
    await alone.servers[0].start();
    await until('it is healthy again', async () => (await native.fetch('/healthz')).status === 200);
    assert.equal(await say('SET a 1\r\n', '\r\n', native), '+OK\r\n');
    assert.ok((await native.metrics()).engine_failures_total > 0);
  } finally {
    await native.end();
    await alone.stop();
  }
});

test('each command times out with an ENGINE error while the engine hangs', async () => {
  const alone = await RedisServers.start(PROGRAMS.redis);
  const native = await startGateway(of('redis', alone.ports), {
    flags: ['--max-timeout', '1s'],
  });
  try {
    // With so short a timeout any call may fail.
    await until(
      'the engine answers',
      async () => (await say('SET a 1\r\n', '\r\n', native)) === '+OK\r\n',
    );
    await freeze(alone.servers[0].child);
    const told = await say('GET a\r\nGET a\r\nPING end\r\n', 'end\r\n', native);
    assert.match(told, /^-ENGINE .*\r\n-ENGINE .*\r\n\$3\r\nend\r\n$/);
    alone.servers[0].child.kill('SIGCONT');
    await until('it is answered', async () => /^\$1/.test(await say('GET a\r\n', '\r\n', native)));
  } finally {
    await native.end();
    await alone.stop();
  }
});

test('MSET writes only the last pair of a key, so that no other can overtake it', async () => {
  const [server] = servers.servers;
  await server.ask('CONFIG', 'RESETSTAT');
  assert.equal(
    await say('MSET x 1 y 2 x 3\r\nMGET x y\r\nPING\r\n', 'PONG\r\n'),
    '+OK\r\n*2\r\n$1\r\n3\r\n$1\r\n2\r\n+PONG\r\n',
  );
  assert.match(await server.ask('INFO', 'commandstats'), /cmdstat_set:calls=2,/);
});
