/**
 * Resharding of a real Redis Cluster, with each client library and the gateway. Three masters have
 * slots, and the fourth has just been added. Each test depends on the ones before it.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { of, startGateway } from '../../lib/servers/gateway.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

/** Hash tags of a slot of the first, the second and the third master. */
const TAGS = ['{b}', '{c}', '{a}'];
const UNUSUAL = { enableAutoPipelining: true, enableOfflineQueue: false, scaleReads: 'all' };

const ends = [];
/** The caches by their names, which are also their prefixes. */
const caches = {};
let cluster;
/** A plain connection to each server, with its `id`. */
let masters;
/** A cache that loads through the gateway, which `caches` reaches with a plain client. */
let gatewayCache;

function open(name, library, settings) {
  const { client, end } = LIBRARIES[library].cluster(cluster.ports.slice(0, 1), settings);
  // Like an application that calls `connect` without awaiting it.
  if (library === 'node-redis') client.connect().catch(() => {});
  const engine = redisEngine({ client, prefix: `${name}:` });
  const cache = newCache({ engine });
  ends.push(end, () => cache.close());
  return cache;
}

before(async () => {
  cluster = await RedisServers.masters(PROGRAMS.redis, 4);
  masters = cluster.ports.map((port) => {
    const { client, end } = LIBRARIES.ioredis.single(port);
    ends.push(end);
    return client.on('error', () => {});
  });
  for (const master of masters) master.id = await master.cluster('MYID');
  for (const library of Object.keys(LIBRARIES)) caches[library] = open(library, library);
  caches['ioredis-unusual'] = open('ioredis-unusual', 'ioredis', UNUSUAL);
  caches['iovalkey-unusual'] = open('iovalkey-unusual', 'iovalkey', UNUSUAL);
  const gateway = await startGateway(of('redis+cluster', cluster.ports.slice(0, 1)), {
    prefix: 'gateway:',
  });
  const { client, end } = LIBRARIES.ioredis.single(gateway.respPort);
  gatewayCache = newCache({ engine: redisEngine({ url: gateway.http }) });
  ends.push(() => gateway.end(), end);
  ends.push(() => gatewayCache.close());
  caches.gateway = {
    set: (key, value) => client.set(key, value),
    get: async (key) => (await client.get(key)) ?? undefined,
    clear: () => client.flushdb(),
  };
  await each((cache) => cache.get('first'));
});
after(async () => {
  for (const end of ends.reverse()) await end();
  await cluster.stop();
});

const each = (work) => Promise.all(Object.entries(caches).map(([name, it]) => work(it, name)));
const slotOf = (tag) => masters[0].cluster('KEYSLOT', tag);

/** Resolves with the keys that have the prefix `name`, from all servers. */
async function held(name) {
  return (await Promise.all(masters.map((master) => master.keys(`${name}:*`)))).flat();
}

/**
 * Starts migrating a slot, and moves its keys. Resolves with a function that cancels the migration.
 */
async function beginMove(tag, from, to) {
  const slot = await slotOf(tag);
  await to.cluster('SETSLOT', slot, 'IMPORTING', from.id);
  await from.cluster('SETSLOT', slot, 'MIGRATING', to.id);
  const names = await from.cluster('GETKEYSINSLOT', slot, 100);
  await from.migrate('127.0.0.1', to.options.port, '', 0, LONG_TIMEOUT_MS, 'KEYS', ...names);
  return () => Promise.all([from, to].map((one) => one.cluster('SETSLOT', slot, 'STABLE')));
}

test('commands reach the master of their key without a redirect, with any settings', async () => {
  // Without an offline queue, ioredis tries any master until the right one is connected.
  await each(async (cache) => Promise.all(TAGS.map((tag) => cache.get(tag))));
  await Promise.all(masters.map((master) => master.config('RESETSTAT')));
  await each(async (cache, name) => {
    for (const tag of TAGS) {
      await cache.set(tag, name);
      assert.equal(await cache.get(tag), name);
      if (name === 'gateway') continue;
      assert.equal(await cache.touch(tag, '1h'), true);
      assert.equal(await cache.getOrSet(`${tag}loaded`, () => 1), 1);
      assert.equal(await cache.getOrSet(`without a tag ${TAGS.indexOf(tag)}`, () => 1), 1);
    }
  });
  // Ignore `EXISTS`: the gateway checks its masters with it, and accepts `MOVED` as an answer.
  for (const master of masters) {
    const rejected = /^cmdstat_(?!exists:).*rejected_calls=[1-9]/m;
    assert.doesNotMatch(await master.info('commandstats'), rejected);
  }
});

test('reads go on while all masters pause writes', async (t) => {
  // Leases are released in the background, and a read would wait behind such a paused write.
  await until('no lease is left', async () => !/lease:/.test(await held('*')));
  t.after(() => Promise.all(masters.map((master) => master.client('UNPAUSE'))));
  for (const master of masters) await master.client('PAUSE', 600_000, 'WRITE');
  await each(async (cache, name) => {
    for (const tag of TAGS) assert.equal(await cache.get(tag), name);
  });
});

test('the keys of a slot that is moving are read, loaded and cleared', async (t) => {
  const callOff = await beginMove(TAGS[0], masters[0], masters[1]);
  t.after(callOff);
  await each(async (cache, name) => {
    assert.equal(await cache.get(TAGS[0]), name);
    const loading = name === 'gateway' ? gatewayCache : cache;
    // No single command can check the guard and store, so a delete could come in between.
    assert.equal(await loading.getOrSet(`${TAGS[0]}moving`, () => 'loaded'), 'loaded');
    assert.equal(await loading.get(`${TAGS[0]}moving`), undefined);
    await until('no lease or guard is left', async () => !/lease:|load:/.test(await held(name)));
    await cache.clear();
    assert.deepEqual(await held(name), []);
  });
  await callOff();
  for (const cache of [gatewayCache, ...Object.keys(LIBRARIES).map((name) => caches[name])]) {
    await cache.getOrSet(`${TAGS[0]}moving`, () => 'loaded');
    assert.equal(await cache.get(`${TAGS[0]}moving`), 'loaded');
  }
});

/** Resolves with the master among `some` that has a blocked write. */
async function waitedAt(some) {
  let at;
  await until('a write waits', async () => {
    const told = await Promise.all(some.map((master) => master.info('clients')));
    at = told.findIndex((text) => !text.includes('blocked_clients:0'));
    return at >= 0;
  });
  return some[at];
}

test('clear finds a key that moves to a master that it has searched already', async (t) => {
  t.after(() => Promise.all(masters.map((master) => master.client('UNPAUSE'))));
  for (const [name, cache] of Object.entries(caches)) {
    const three = masters.slice(0, 3);
    for (const tag of TAGS) await cache.set(tag, name);
    for (const master of three) await master.client('PAUSE', 600_000, 'WRITE');
    const clearing = cache.clear();
    const first = await waitedAt(three);
    await first.client('UNPAUSE');
    const second = await waitedAt(three.filter((master) => master !== first));
    const third = three.find((master) => master !== first && master !== second);
    await third.client('UNPAUSE');
    const callOff = await beginMove(TAGS[three.indexOf(third)], third, first);
    await second.client('UNPAUSE');
    await clearing;
    assert.deepEqual(await held(name), []);
    await callOff();
  }
});

test('clear finds keys on a new master, of which clients have not heard', async () => {
  const unaware = Object.keys(LIBRARIES).map((library) => [
    `${library}-unaware`,
    open(`${library}-unaware`, library),
  ]);
  // This cache's prefix is a hash tag, so all its keys are in a slot that does not move.
  const tagged = open(TAGS[1], 'node-redis');
  await tagged.set('key', 1);
  for (const [name, cache] of [...Object.entries(caches), ...unaware]) {
    await cache.set(TAGS[0], name);
  }
  await beginMove(TAGS[0], masters[0], masters[3]);
  const clear = async ([name, cache]) => {
    await cache.clear();
    assert.deepEqual(await held(name), []);
  };
  // node-redis follows no redirection to a master without slots, so its `clear` has to wait.
  const { 'node-redis': waiting, ...others } = caches;
  await assert.rejects(waiting.clear({ timeout: 100 }), { code: 'ERR_CACHE_CONNECTION' });
  await Promise.all([...Object.entries(others), [TAGS[1], tagged]].map(clear));
  const clearing = clear(['node-redis', waiting]);
  const slot = await slotOf(TAGS[0]);
  for (const at of [3, 0, 1, 2]) await masters[at].cluster('SETSLOT', slot, 'NODE', masters[3].id);
  await Promise.all([clearing, ...unaware.map(clear)]);
});

test('a new cache reaches the other masters while one is dead', async () => {
  await cluster.servers[2].stop();
  for (const library of ['ioredis', 'iovalkey']) {
    const cache = open(library, library);
    assert.equal(await cache.set(TAGS[1], 1), true);
    assert.equal(await cache.get(TAGS[1]), 1);
    await assert.rejects(cache.clear({ timeout: 200 }), { code: 'ERR_CACHE_CONNECTION' });
  }
});
