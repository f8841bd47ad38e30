/** Runs the benchmark cases of part.mjs for one library, and prints a line of JSON. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const { who, project, folders, port, ms, mode, cases } = JSON.parse(process.argv[2]);
const importFrom = (folder, file) => import(pathToFileURL(path.join(folder, file)).href);
const peers = await importFrom(project, 'index.mjs');

const HOST = '127.0.0.1';
const KEYS = 1_000;
const TEAMS = 100;
const TASKS = 64;
const TTL_MS = 600_000;
const VALUE = { id: 7, name: 'Ada Lovelace', email: 'ada@example.com', roles: ['author', 'admin'] };
/** Requests that follow each other within this time belong to one round trip. */
const QUIET_MS = 30;

let loads = 0;
async function loader() {
  loads++;
  return VALUE;
}

async function openOurs(client, isHot) {
  const files = ['index.js', 'cluster.js', 'redis.js'].map((file) =>
    importFrom(folders[who], file),
  );
  const [{ TTLCache }, { DistributedCache }, { redisEngine }] = await Promise.all(files);
  const cache = new DistributedCache({
    engine: redisEngine({ client }),
    defaultTtl: TTL_MS,
    timeout: '1m',
    ...(isHot && { near: new TTLCache({ maxSize: 10 * KEYS }) }),
  });
  await cache.connect();
  const consistency = isHot ? 'one' : undefined;
  return {
    get: (key) => cache.get(key),
    set: (key, tags) => cache.set(key, VALUE, tags && { tags }),
    load: (key, tags) =>
      cache.getOrSet(key, loader, tags && { tags, staleWhileRevalidate: TTL_MS, consistency }),
    invalidate: (tag) => cache.invalidateTags(tag),
    close: () => cache.close(),
  };
}

function openBentoCache(client, isHot) {
  const store = peers.bentostore().useL2Layer(peers.redisDriver({ connection: client }));
  if (isHot) {
    // BentoCache's fastest setting: objects are kept by reference, as in our near cache.
    store.useL1Layer(peers.memoryDriver({ maxItems: 10 * KEYS, serialize: false }));
    store.useBus(peers.redisBusDriver({ connection: { host: HOST, port: client.options.port } }));
  }
  const cache = new peers.BentoCache({ default: 'store', stores: { store }, ttl: TTL_MS }).use();
  return {
    get: (key) => cache.get({ key }),
    set: (key, tags) => cache.set({ key, value: VALUE, ...(tags && { tags }) }),
    load: (key, tags) =>
      cache.getOrSet(
        tags ? { key, factory: loader, tags, grace: TTL_MS } : { key, factory: loader },
      ),
    invalidate: (tag) => cache.deleteByTag({ tags: [tag] }),
    close: () => cache.disconnect(),
  };
}

/**
 * Calls `call` with 0, 1, 2 and so on, 64 at a time, until `goesOn` returns false. Resolves with
 * the number of calls.
 */
async function repeat(call, goesOn) {
  let calls = 0;
  const loop = async () => {
    while (goesOn(calls)) await call(calls++);
  };
  await Promise.all(Array.from({ length: TASKS }, loop));
  return calls;
}

let newKeys = 0;
const heldKey = (at) => `user:${at % KEYS}`;
const tagsOf = (at) => ['users', `team:${at % TEAMS}`];
const taggedHit = (cache, at) => cache.load(heldKey(at), tagsOf(at));

/** Each `call` runs the loader `misses` times. Without `fill`, `call` also fills the cache. */
const CASES = {
  'hot hit': { call: taggedHit, isHot: true },
  'hit from Redis': { call: taggedHit },
  miss: { call: (cache, at) => cache.load(`user:${newKeys++}`, tagsOf(at)), misses: 1 },
  'invalidating 100,000': {
    async fill(cache) {
      await repeat(
        (at) => cache.invalidate(`other:${at}`),
        (at) => at < KEYS,
      );
      await repeat(
        (at) => cache.set(`user:${at}`, ['users']),
        (at) => at < 100_000,
      );
      assert.deepEqual(await cache.get('user:7'), VALUE);
    },
    call: (cache) => cache.invalidate('users'),
    check: async (cache) => assert.equal(await cache.get('user:7'), undefined),
  },
  'plain get': {
    fill: (cache) =>
      repeat(
        (at) => cache.set(heldKey(at)),
        (at) => at < KEYS,
      ),
    call: (cache, at) => cache.get(heldKey(at)),
    check: async (cache) => assert.deepEqual(await cache.get('user:7'), VALUE),
  },
  'plain set': { call: (cache, at) => cache.set(heldKey(at)) },
  'plain hit': { call: (cache, at) => cache.load(heldKey(at)) },
  'plain miss': { call: (cache) => cache.load(`user:${newKeys++}`), misses: 1 },
};

/**
 * Starts a proxy to Redis. While `holds` is true, it forwards requests in batches and counts the
 * batches. It does not use `TcpProxy`, whose queues would add CPU time to this process.
 */
async function startProxy() {
  const proxy = { holds: false, batches: 0 };
  const held = [];
  let timer;
  const release = () => {
    proxy.batches++;
    for (const [redis, bytes] of held.splice(0)) redis.write(bytes);
  };
  const server = net.createServer({ noDelay: true }, (socket) => {
    const redis = net.connect({ port, host: HOST, noDelay: true });
    redis.pipe(socket);
    for (const event of ['error', 'close']) socket.on(event, () => redis.destroy());
    socket.on('data', (bytes) => {
      if (!proxy.holds && held.length === 0) return void redis.write(bytes);
      held.push([redis, bytes]);
      clearTimeout(timer);
      timer = setTimeout(release, QUIET_MS);
    });
  });
  await once(server.listen(0, HOST), 'listening');
  return Object.assign(proxy, { port: server.address().port });
}

const admin = new peers.Redis(port, HOST);
const proxy = mode === 'count' ? await startProxy() : undefined;
const commandsSoFar = async () =>
  Number(/total_commands_processed:(\d+)/.exec(await admin.info('stats'))[1]);

function cpuNsSince(start) {
  const { user, system } = process.cpuUsage(start);
  return 1e3 * (user + system);
}

/** Measures the CPU time, round trips and Redis commands of a single call. */
async function count(call) {
  await pause(4 * QUIET_MS);
  const before = await commandsSoFar();
  Object.assign(proxy, { holds: true, batches: 0 });
  const start = process.cpuUsage();
  await call(0);
  const measured = { calls: 1, cpuNs: cpuNsSince(start), roundTrips: proxy.batches };
  proxy.holds = false;
  // Also count the commands that the call does not await. The first INFO is subtracted.
  await pause(2 * QUIET_MS);
  return { ...measured, commands: (await commandsSoFar()) - before - 1 };
}

/** Measures calls for `ms` of CPU time, after an equally long warm-up. */
async function time(call) {
  const run = async () => {
    const start = process.cpuUsage();
    const calls = await repeat(call, (at) => at % 256 !== 0 || cpuNsSince(start) < 1e6 * ms);
    return { calls, cpuNs: cpuNsSince(start) / calls };
  };
  const [early, { calls, cpuNs }] = [await run(), await run()];
  return { calls: early.calls + calls, cpuNs };
}

async function measure({ call, fill, check, isHot = false, misses = 0 }) {
  await admin.flushall();
  const client = new peers.Redis(proxy?.port ?? port, HOST);
  const cache = await (who === 'BentoCache' ? openBentoCache : openOurs)(client, isHot);
  const bound = (at) => call(cache, at);
  if (who === 'BentoCache') {
    // BentoCache reads a tag twice unless the tag has been invalidated before.
    await repeat(
      (at) => Promise.all(tagsOf(at).map(cache.invalidate)),
      (at) => at < TEAMS,
    );
    await pause(QUIET_MS);
  }
  await (fill?.(cache) ?? repeat(bound, (at) => at < (misses ? TEAMS : 2 * KEYS)));
  loads = 0;
  const { calls, ...measured } = await { count, time }[mode](bound);
  assert.equal(loads, misses * calls);
  await check?.(cache);
  await cache.close();
  client.disconnect();
  return measured;
}

const results = {};
// The order is reversed to run the cases without tags first. The `--before` build runs only those,
// so both builds of Tidecache reach each of them after the same JIT warm-up.
for (const { name, contestants } of cases.toReversed()) {
  if (contestants.includes(who)) results[name] = await measure(CASES[name]);
}
process.stdout.write(`${JSON.stringify(results)}\n`, () => process.exit());
