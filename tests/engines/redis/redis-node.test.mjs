/**
 * `redisNode`: three independent Redis servers as the nodes of a cluster. One is killed, frozen or
 * flushed while 32 clients use them, and the simulator's checker verifies the history.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import '../../lib/untracked.mjs';
import { redisNode } from '../../../pkg/redis-node.js';
import { HEDGING_CALLS, HEDGING_SHARE, Load, now } from '../../lib/cluster/load.mjs';
import { aclCommandsOf } from '../../lib/manual/manual.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { longer } from '../../lib/random.mjs';
import { freeze } from '../../lib/servers/freeze.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer } from '../../lib/time/leases.mjs';
import { until } from '../../lib/wait.mjs';
import { letOthersAsk, newCache, newRedisNode } from '../lib/caches.mjs';

const IDS = ['a', 'b', 'c'];
const HOUR_MS = 3_600_000;

/** Three servers, and caches on them. All are stopped when the test ends. */
class World {
  seed = Number(process.env.SEED ?? 1);
  #ending = [];

  static async start(t, program = PROGRAMS.redis, more = []) {
    const world = new World();
    t.diagnostic(`SEED=${world.seed}`);
    const started = await Promise.allSettled(IDS.map(() => RedisServers.start(program, more)));
    world.all = started.map(({ value }) => value);
    world.servers = world.all.map(({ servers }) => servers[0]);
    t.after(() => world.end());
    return world;
  }

  addresses() {
    return this.servers.map(({ port }, at) => ({ redis: port, id: IDS[at] }));
  }

  nodes(library = 'node-redis', options = {}) {
    return this.servers.map(({ port }, at) => {
      const { client, end } = LIBRARIES[library].single(port);
      this.#ending.push(end);
      return newRedisNode({ client, id: IDS[at], ...options });
    });
  }

  cache({ library, node, ...options } = {}) {
    const cache = newCache({
      nodes: this.nodes(library, node),
      ...options,
    });
    this.#ending.push(() => cache.close());
    return cache;
  }

  /** Registers a clean-up function for the end of the test. */
  ends(work) {
    this.#ending.push(work);
  }

  async end() {
    for (const { child } of this.servers) child.kill('SIGCONT');
    await Promise.allSettled(this.#ending.reverse().map((end) => end()));
    await Promise.all(this.all.map((one) => one.stop()));
  }
}

/** Returns a matcher for a quorum error in which the nodes that answered have this `state`. */
function refusedAs(state) {
  return ({ code, causes }) => {
    const states = new Set(causes.map((cause) => cause.state));
    return code === 'ERR_CACHE_QUORUM' && states.delete(state) && [...states].every(isPending);
  };
}

/** Whether the call has failed without waiting for this node. */
function isPending(state) {
  return state === 'pending';
}

for (const [kind, library] of [
  ['redis', 'node-redis'],
  ['redis', 'ioredis'],
  ['valkey', 'iovalkey'],
]) {
  test(`${library} on ${kind}: three servers work as the nodes of a cluster`, async (t) => {
    const world = await World.start(t, PROGRAMS[kind]);
    const [cache, other] = [world.cache({ library }), world.cache({ library })];
    await cache.connect();
    assert.deepEqual(
      cache.nodes.map(({ id }) => id),
      IDS,
    );
    await until('all are up', () => cache.nodes.every(({ state }) => state === 'up'));
    assert.equal(await cache.set('k', { a: [1, new Map([['x', 2n]])] }), true);
    assert.deepEqual(await other.get('k'), { a: [1, new Map([['x', 2n]])] });
    await cache.set('large', 'x'.repeat(900_000));
    assert.equal((await other.get('large')).length, 900_000);
    assert.equal(await other.delete('k'), true);
    // `delete` is true if any replica in its quorum had the key, so repair all of them first.
    assert.equal(await other.get('k', undefined, { consistency: 'all' }), undefined);
    assert.equal(await cache.delete('k'), false);
    assert.equal(await cache.get('k'), undefined);

    await until('an entry is touched within its life', async () => {
      await cache.set('touched', 1, 600);
      return other.touch('touched', HOUR_MS);
    });
    const setAt = Date.now();
    await cache.set('short', 1, 600);
    const endMs = (await other.getEntry('short'))?.expiresAt ?? Date.now();
    assert.ok(endMs > setAt + 300, `a life of ${endMs - setAt} ms`);
    // Wait for the real expiry. It counts from the version, which may be ahead of the clock.
    await until('it has ended', () => Date.now() > endMs);
    assert.equal(await other.get('short'), undefined);
    assert.equal(await other.get('touched'), 1);
    assert.equal(await cache.touch('short', 500), false);

    await cache.setMany(Array.from({ length: 300 }, (_, at) => [`m:${at}`, at]));
    const many = await other.getMany(Array.from({ length: 300 }, (_, at) => `m:${at}`));
    assert.deepEqual(
      [...many.values()],
      Array.from({ length: 300 }, (_, at) => at),
    );
    await other.clear();
    assert.equal(await cache.get('m:7'), undefined);
    await cache.set('m:7', 'again');
    assert.equal(await other.get('m:7'), 'again');

    const lease = new LeaseTimer();
    let [isLoading, isAsked] = [false, false];
    const load = async () => {
      lease.countLoad();
      isLoading = true;
      await until('the other asks', () => isAsked);
      await letOthersAsk([other], 'loaded');
      return 1;
    };
    const first = cache.getOrSet('loaded', load);
    await until('the loader runs', () => isLoading);
    isAsked = true;
    const loaded = await Promise.all([first, other.getOrSet('loaded', load)]);
    assert.deepEqual(loaded, [1, 1]);
    lease.assertOneLoad();
    await assert.rejects(cache.set('k', 1, { ifAbsent: true }), { code: 'ERR_CACHE_UNSUPPORTED' });
    await assert.rejects(cache.set('k', 1, '25h'), RangeError);
  });
}

/** Runs clients before, during and after a fault of the second server, and checks the history. */
async function survive(world, t, name, { fault, heal, isSilent = false, plan = {} }) {
  const load = new Load(world, `redis-${name}`);
  await Promise.all([
    load.add(0, { library: 'node-redis', ...plan }),
    load.add(16, { library: 'ioredis', ...plan }),
  ]);
  await load.calls(isSilent ? HEDGING_CALLS : 15);
  const broken = now();
  await fault(load);
  await load.calls(10, isSilent ? HEDGING_SHARE : 1);
  const healed = now();
  await heal();
  await load.linked();
  await load.calls(10);
  const told = await load.stop();
  t.diagnostic(await told.check());
  const [during, after] = [told.worst(broken, healed), told.worst(healed, now())];
  t.diagnostic(`${told.stats.reduce((sum, { hedges }) => sum + hedges, 0)} hedges`);
  t.diagnostic(`worst stall ${during.ms.toFixed(1)} ms, after ${after.ms.toFixed(1)} ms`);
  assert.deepEqual(
    told.failures.map(({ line }) => line),
    [],
  );
}

const FAULTS = {
  kill: {
    what: 'is killed by -9 and returns empty',
    fault: (server) => server.stop('SIGKILL'),
    heal: (server) => server.start(),
  },
  stuck: {
    what: 'is stuck (SIGSTOP) and goes on',
    isSilent: true,
    fault: (server) => freeze(server.child),
    heal: (server) => server.child.kill('SIGCONT'),
  },
  emptied: {
    what: 'is emptied twice (FLUSHALL)',
    fault: (server) => server.ask('FLUSHALL'),
    heal: (server) => server.ask('FLUSHALL'),
  },
  old: {
    what: 'returns with what it had saved before',
    fault: async (server, load) => {
      await server.ask('SAVE');
      await load.calls(5);
      await server.stop('SIGKILL');
    },
    heal: (server) => server.start(),
  },
};

// The other faults repeat tests/cluster-e2e on Redis, so only long runs have them.
for (const name of longer(['emptied', 'old'], Object.keys(FAULTS))) {
  const { what, fault, heal, isSilent } = FAULTS[name];
  test(`one of three servers ${what}: nothing fails, nothing old is read`, async (t) => {
    const world = await World.start(t);
    const [, server] = world.servers;
    await survive(world, t, name, {
      isSilent,
      fault: (load) => fault(server, load),
      heal: () => heal(server),
    });
  });
}

test('clients whose clocks are an hour off read and write correctly', async (t) => {
  const world = await World.start(t);
  const load = new Load(world, 'redis-clocks');
  const plan = { clients: 8, pauseMs: 15 };
  await Promise.all([
    load.add(0, plan),
    load.add(16, { ...plan, shiftMs: HOUR_MS }),
    load.add(32, { ...plan, shiftMs: -HOUR_MS }),
  ]);
  await load.calls(30);
  const told = await load.stop();
  t.diagnostic(await told.check());
  assert.deepEqual(
    told.failures.map(({ line }) => line),
    [],
  );
});

test('a key that is deleted while a server is frozen stays deleted', async (t) => {
  const world = await World.start(t);
  const cache = world.cache();
  await cache.connect();
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  await cache.setMany(keys.map((key) => [key, 'old']));
  for (const [at, server] of world.servers.entries()) {
    await freeze(server.child);
    await cache.deleteMany(keys.filter((_, one) => one % 3 === at));
    server.child.kill('SIGCONT');
  }
  const fresh = world.cache({ library: 'ioredis' });
  await fresh.connect();
  assert.deepEqual([...(await fresh.getMany(keys)).values()].filter(Boolean), []);
});

test('after all servers restart from snapshots, old keys miss and writes work', async (t) => {
  const world = await World.start(t);
  const cache = world.cache();
  await cache.connect();
  await cache.set('k', 'saved');
  await Promise.all(world.servers.map((server) => server.ask('SAVE')));
  await cache.set('k', 'acknowledged');
  await Promise.all(world.servers.map((server) => server.stop()));
  await Promise.all(world.servers.map((server) => server.start()));
  const fresh = world.cache();
  await fresh.connect();
  assert.equal(await fresh.get('k'), undefined);
  await fresh.set('k', 'new');
  await until('the first cache is back', async () => (await cache.get('k')) === 'new');
});

test('a Redis replica is unusable as a node, and is reset when promoted', async (t) => {
  const world = await World.start(t);
  const [a, b] = world.servers;
  const cache = world.cache();
  await cache.connect();
  await cache.set('k', 'first');
  await b.ask('REPLICAOF', '127.0.0.1', String(a.port));
  await until('it follows', async () =>
    (await b.ask('INFO', 'replication')).includes('master_link_status:up'),
  );
  await cache.set('k', 'second');
  assert.equal(await cache.get('k'), 'second');
  await assert.rejects(cache.get('k', undefined, { consistency: 'all' }), {
    code: 'ERR_CACHE_QUORUM',
  });
  await b.ask('REPLICAOF', 'NO', 'ONE');
  const run = await b.ask('HGET', 'tidecache-node:node', 'run');
  const fresh = world.cache();
  await fresh.connect();
  assert.equal(await fresh.get('k'), 'second');
  assert.notEqual(await b.ask('HGET', 'tidecache-node:node', 'run'), run);
});

test('a full server rejects writes and serves reads, or evicts if it has a policy', async (t) => {
  const world = await World.start(t, PROGRAMS.redis, ['maxmemory 12mb']);
  const cache = world.cache({ node: { maxEntries: 4096 } });
  await cache.connect();
  await cache.set('first', 1);
  const fill = async (from) => {
    for (let at = from; at < from + 300; at++) await cache.set(`f${at}`, 'x'.repeat(50_000));
  };
  await assert.rejects(fill(0), { code: 'ERR_CACHE_QUORUM' });
  assert.equal(await cache.get('first'), 1);
  const policy = (name) =>
    Promise.all(world.servers.map((one) => one.ask('CONFIG', 'SET', 'maxmemory-policy', name)));
  for (const name of ['volatile-lru', 'allkeys-lru', 'allkeys-random']) {
    await policy(name);
    // The `allkeys` policies may also evict the version records, and then writes fail for a while.
    if (name === 'volatile-lru') await fill(300);
    else await fill(300).catch(({ code }) => assert.equal(code, 'ERR_CACHE_QUORUM'));
    const keys = Array.from({ length: 600 }, (_, at) => `f${at}`);
    const held = [...(await cache.getMany(keys)).values()];
    const count = held.filter((value) => value !== undefined).length;
    t.diagnostic(`${name}: ${count} of 600 are held`);
    assert.ok(count > 0 && count < 600);
  }
});

test('servers adopt the higher epoch of a client, and reject older clients', async (t) => {
  const world = await World.start(t);
  const old = world.cache();
  await old.connect();
  await old.set('k', 'old');
  const next = world.cache({ epoch: 2 });
  await next.connect();
  assert.equal(await next.get('k'), undefined);
  await next.set('k', 'new');
  await assert.rejects(old.get('k'), refusedAs('epoch'));
  await old.reconfigure(world.nodes(), 2);
  assert.equal(await old.get('k'), 'new');
});

test('redisNode throws for Cluster and Sentinel clients, and invalid options', async (t) => {
  const world = await World.start(t);
  const [nobody] = await reservePorts(1);
  const ends = [];
  t.after(() => ends.forEach((end) => end()));
  const wrong = { code: 'ERR_CACHE_INVALID_ARGUMENT', name: 'TypeError' };
  for (const [name, library] of Object.entries(LIBRARIES)) {
    for (const way of ['cluster', 'sentinel']) {
      const { client, end } = library[way]([nobody]);
      client.on('error', () => undefined);
      ends.push(end);
      assert.throws(() => redisNode({ client }), wrong, `${name} ${way}`);
    }
  }
  const { client, end } = LIBRARIES.ioredis.single(world.servers[0].port, { keyPrefix: 'x:' });
  ends.push(end);
  for (const given of [client, undefined, 'redis://localhost', {}]) {
    assert.throws(() => redisNode({ client: given }), wrong);
  }
  const plain = LIBRARIES.ioredis.single(world.servers[0].port);
  ends.push(plain.end);
  assert.throws(() => redisNode({ client: plain.client, port: 1 }), wrong);
  assert.throws(() => redisNode({ client: plain.client, prefix: '' }), wrong);
  assert.throws(() => redisNode({ client: plain.client, maxEntries: 0 }), RangeError);
  assert.throws(() => redisNode({ client: plain.client, maxTtl: Infinity }), RangeError);
  assert.equal(redisNode({ client: plain.client }).id, `127.0.0.1:${world.servers[0].port}`);
});

test('the ACL commands in the documentation are enough for redisNode', async (t) => {
  const rights = await aclCommandsOf('nodes/redis-servers.md');
  const world = await World.start(t);
  const own = ['+hello', '+client', '+select', '+ping'];
  for (const server of world.servers) {
    await server.ask('ACL', 'SETUSER', 'app', 'on', '>secret', '~app:*', ...rights, ...own);
  }
  const caches = Object.keys(LIBRARIES).map((library) => {
    const nodes = world.servers.map(({ port }, at) => {
      const options = { username: 'app', password: 'secret' };
      const { client, end } = LIBRARIES[library].single(port, options);
      t.after(end);
      return newRedisNode({ client, id: IDS[at], prefix: 'app:' });
    });
    return newCache({ nodes });
  });
  t.after(() => Promise.all(caches.map((cache) => cache.close())));
  for (const cache of caches) {
    await cache.connect();
    await cache.set('k', 1, HOUR_MS);
    await cache.touch('k', 2 * HOUR_MS);
    assert.equal(await cache.get('k'), 1);
    assert.equal(await cache.getOrSet('loaded', () => 1), 1);
    assert.equal(await cache.delete('k'), true);
    await cache.clear();
  }
  for (const server of world.servers) {
    await server.ask('ACL', 'SETUSER', 'app', '-evalsha', '-eval');
  }
  await assert.rejects(caches[0].get('k'), refusedAs('auth'));
});
