/** A gateway's log and metrics: why its engine is down, and its hits and misses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { all, gateway, one, open, url } from '../lib/gateway-client.mjs';

/** Waits until the log gives such a reason, and checks that it has no secret. */
async function logs(native, reason) {
  const fits = (line) => line.up === false && line.level === 'warn' && reason.test(line.reason);
  await until(`it has logged ${reason}`, () => native.lines.map((it) => JSON.parse(it)).some(fits));
  assert.doesNotMatch(native.lines.join(), /s3cret/);
}

test('the log says why Redis is down, also when the reason changes', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis, ['requirepass right-s3cret']);
  t.after(() => redis.stop());
  const at = `127.0.0.1:${redis.port}`;
  const env = { TIDECACHE_ENGINE: `redis://:wrong-s3cret@${at}` };
  const [wrong, none] = [await gateway(t, undefined, { env }), await gateway(t, `redis://${at}`)];
  await logs(await gateway(t, `rediss://${at}`), /TLS/);
  await logs(wrong, /Password authentication failed/);
  await logs(none, /Authentication required/);
  await redis.servers[0].stop();
  await logs(wrong, new RegExp(`^${at}: Connection refused`));
});

test('the log says that NATS refuses the password', async (t) => {
  const nats = await NatsServers.start({ more: 'authorization { token: right-s3cret }' });
  t.after(() => nats.stop());
  const env = { TIDECACHE_ENGINE: `nats://wrong-s3cret@127.0.0.1:${nats.servers[0].port}` };
  await logs(await gateway(t, undefined, { env }), /authorization violation/i);
});

test('each key whose value is read counts as a hit or a miss', async (t) => {
  const redis = await RedisServers.start(PROGRAMS.redis);
  t.after(() => redis.stop());
  const native = await gateway(t, url(redis.port));
  const client = await open(t, native);
  await all(client, ['SET', 'a', 1], ['SET', 'a', 2, 'NX'], ['EXISTS', 'a'], ['DEL', 'none']);
  await all(client, ['GET', 'a'], ['GET', 'none'], ['MGET', 'a', 'none', 'a']);
  await all(client, ['TC.FETCH', 'a', 'none'], ['GETEX', 'a'], ['GETDEL', 'none']);
  await (await native.fetch('/v1/kv/a')).text();
  const { hits_total: hits, misses_total: misses } = await native.metrics();
  assert.deepEqual([hits, misses], [6, 4]);
  assert.match(String(await one(client, 'INFO')), /keyspace_hits:6\r\nkeyspace_misses:4\r\n/);
});
