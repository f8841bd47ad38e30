/** Loads behind a proxy that sends reads to a lagging replica, and the rest to the master. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { interceptCommands } from '../../lib/servers/redis-commands.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { newCache } from '../lib/caches.mjs';

/** More commands than any of these calls needs. */
const COMMANDS_MAX = 30;

let master, replica;
before(async () => {
  const start = () => RedisServers.start(PROGRAMS.redis);
  [master, replica] = await Promise.all([start(), start()]);
});
after(() => Promise.all([master.stop(), replica.stop()]));

const isGet = ({ name }) => name === 'get' || name === 'mget';
const isScript = ({ name }, keys) => name.startsWith('eval') && keys > 0;

/** Returns a cache for this test on one server. */
function direct(t, { port }, { client, end } = LIBRARIES.ioredis.single(port)) {
  const cache = newCache({ engine: redisEngine({ client, prefix: `${t.name}:` }) });
  t.after(() => cache.close().finally(end));
  return cache;
}

/** Resolves with a cache whose commands go to the replica if `isRead`, and may be `refused`. */
async function split(t, isRead, isRefused = () => false) {
  const [own, other] = [master, replica].map(({ port }) => LIBRARIES.ioredis.single(port));
  t.after(other.end);
  let commands = 0;
  interceptCommands(own.client, (command, toMaster) => {
    const keys = Number(command.args[1]);
    if (++commands > COMMANDS_MAX) command.reject(new Error('too many commands'));
    else if (isRefused(command, keys)) command.reject(new Error('CROSSSLOT'));
    else if (isRead(command, keys)) other.client.sendCommand(command);
    else toMaster(command);
    return command.promise;
  });
  const cache = direct(t, master, own);
  await cache.connect();
  commands = 0;
  return cache;
}

test('getOrSet returns a value that only the master has', async (t) => {
  await direct(t, master).set('k', 'stored');
  const cache = await split(t, isGet);
  assert.equal(await cache.getOrSet('k', assert.fail), 'stored');
  assert.deepEqual([...(await cache.getOrSetMany(['k'], assert.fail))], [['k', 'stored']]);
});

test('getOrSet also reads the tag markers of such a value from the master', async (t) => {
  const how = { tags: ['t'] };
  await direct(t, master).namespace('n').set('k', 'stored', how);
  const cache = await split(t, isGet);
  assert.equal(await cache.namespace('n').getOrSet('k', assert.fail, how), 'stored');
});

test('without the claim script, getOrSet stores a key that only the replica has', async (t) => {
  await direct(t, replica).set('k', 'deleted');
  const isClaim = (command, keys) => isScript(command, keys) && keys === 3;
  const cache = await split(t, isGet, isClaim);
  assert.equal(await cache.getOrSet('k', () => 'loaded', { staleIfError: '1m' }), 'loaded');
  assert.equal(await direct(t, master).get('k'), 'loaded');
});

test('getOrSet runs the loader if no read ever agrees with the master', async (t) => {
  const writer = direct(t, master);
  await writer.set('k', 'stored');
  const isRead = (command, keys) => isGet(command) || (isScript(command, keys) && keys === 1);
  const [one, many] = [await split(t, isRead), await split(t, isRead)];
  assert.equal(await one.getOrSet('k', () => 'loaded'), 'loaded');
  assert.deepEqual([...(await many.getOrSetMany(['k'], () => ({ k: 1 })))], [['k', 1]]);
  assert.deepEqual([one.getStats().failed, one.getStats().unstored], [0, 1]);
  assert.equal(await writer.get('k'), 'stored');
});

test('timeout ends a getOrSet whose reads and claims keep disagreeing', async (t) => {
  await direct(t, master).set('k', 'stored');
  const now = performance.now.bind(performance);
  let claims = 0;
  const isRead = (command, keys) => {
    claims += Number(isScript(command, keys) && keys === 3);
    return isGet(command) || (isScript(command, keys) && keys === 1);
  };
  const cache = await split(t, isRead);
  t.mock.method(performance, 'now', () => now() + (claims > 0 ? 1000 : 0));
  const loading = cache.getOrSet('k', assert.fail, { staleIfError: '1m', timeout: 1000 });
  await assert.rejects(loading, { code: 'ERR_CACHE_LOAD_TIMEOUT' });
});
