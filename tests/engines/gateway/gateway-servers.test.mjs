/** Failover of a gateway to a real Redis Cluster, and to Sentinel, when a master is killed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import '../../lib/untracked.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { until } from '../../lib/wait.mjs';
import { all, gateway, mapOf, one, open, pushed, reached } from '../lib/gateway-client.mjs';

const keys = Array.from({ length: 30 }, (_, at) => `k${at}`);
const word = (answer) => answer?.word;

/** Writes all keys, and resolves with whether every write has succeeded. */
async function writes(client, value) {
  const answers = await all(client, ...keys.map((key) => ['SET', key, value]));
  for (const answer of answers)
    assert.ok(answer === 'OK' || word(answer) === 'ENGINE', answer.text);
  return answers.every((answer) => answer === 'OK');
}

/** Keeps writing until `watcher` has received an invalidation for each key. */
async function hears(watcher, client) {
  const start = pushed(watcher).length;
  await until('changes of all keys are heard', async () => {
    if (!(await writes(client, 'heard'))) return false;
    const heard = new Set(pushed(watcher).map(([, key], at) => at >= start && key));
    return keys.every((key) => heard.has(key));
  });
}

async function live(t, servers, engine, kill) {
  const [victim] = servers.servers;
  t.after(() => servers.stop());
  const native = await gateway(t, engine);
  await reached(native);
  const [client, watcher] = [await open(t, native), await open(t, native)];
  assert.equal(await writes(client, 'before'), true);
  assert.deepEqual(
    await one(client, 'MGET', ...keys),
    keys.map(() => 'before'),
  );
  assert.equal((await one(client, 'TC.FETCH', ...keys)).length, keys.length);
  assert.equal(await one(watcher, 'TC.WATCH', 'ON'), 'OK');
  await hears(watcher, client);
  assert.equal(await one(client, 'TC.WIPE'), 'OK');
  assert.equal(await one(client, 'EXISTS', ...keys), 0);
  const start = pushed(watcher).length;
  await kill();
  await until('a loss is told', () =>
    pushed(watcher)
      .slice(start)
      .some(([, key]) => key === ''),
  );
  await until('the new master takes writes', () => writes(client, 'after'));
  assert.deepEqual(
    await one(client, 'MGET', ...keys),
    keys.map(() => 'after'),
  );
  await hears(watcher, client);
  const { servers: told } = mapOf(await one(client, 'TC.ENGINE', 1));
  assert.ok(!told.some(([id, state]) => id.endsWith(`:${victim.port}`) && state === 'up'));
}

test('a gateway fails over when a master of a Redis Cluster is killed', async (t) => {
  const servers = await RedisServers.cluster(PROGRAMS.redis);
  const hosts = servers.ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  await live(t, servers, `redis+cluster://${hosts.join(',')}`, () => servers.killMaster());
});

test('a gateway fails over when a master under Sentinel is killed', async (t) => {
  const servers = await RedisServers.sentinel(PROGRAMS.redis);
  const hosts = servers.ports.slice(2).map((port) => `127.0.0.1:${port}`);
  const [master, replica, ...sentinels] = servers.servers;
  await live(t, servers, `redis+sentinel://${hosts.join(',')}/main`, async () => {
    await master.stop();
    // Until all of them know of the failover, a lookup can lead back to the dead master.
    for (const sentinel of sentinels) {
      await sentinel.says('INFO sentinel', (text) => text.includes(`:${replica.port},`));
    }
  });
});
