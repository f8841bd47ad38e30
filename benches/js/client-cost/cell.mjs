/** Measures gets and sets of one client of Redis, NATS or nodes, and prints a line of JSON. */
import { WebSocket } from 'ws';

const KEYS = Array.from({ length: 10_000 }, (_, at) => `user:${at}`);
const VALUE = 'x'.repeat(100);
const TTL_MS = 600_000;
const BUCKET = 'cost';

const entry = process.env.TIDECACHE_BENCH_CLUSTER;
const ours = (file) => import(new URL(file, entry).href);
const { who, urls, tasks, ms } = JSON.parse(process.argv[2]);

async function cacheOf(options) {
  const { DistributedCache } = await import(entry);
  const cache = new DistributedCache({ ...options, defaultTtl: TTL_MS, timeout: '5s' });
  await cache.connect();
  return cache;
}

const ioredis = async () => new (await import('ioredis')).Redis(urls.redis);
const nodeRedis = async () => (await import('redis')).createClient({ url: urls.redis }).connect();
const onRedis = async (client) =>
  cacheOf({ engine: (await ours('redis.js')).redisEngine({ client }) });
const onNats = async (where) =>
  cacheOf({ engine: (await ours('nats.js')).natsEngine({ ...where, bucket: BUCKET }) });

async function nats() {
  const { wsconnect } = await import('@nats-io/nats-core');
  const wsFactory = async (url) => ({ socket: new WebSocket(url), encrypted: false });
  return wsconnect({ servers: urls.nats, wsFactory });
}

const CLIENTS = {
  async ioredis() {
    const client = await ioredis();
    return { get: (key) => client.get(key), set: (key) => client.set(key, VALUE, 'PX', TTL_MS) };
  },
  async 'node-redis'() {
    const [client, expiration] = [await nodeRedis(), { type: 'PX', value: TTL_MS }];
    return { get: (key) => client.get(key), set: (key) => client.set(key, VALUE, { expiration }) };
  },
  'redisEngine, ioredis': async () => onRedis(await ioredis()),
  'redisEngine, node-redis': async () => onRedis(await nodeRedis()),
  'three nodes': () => cacheOf({ nodes: urls.nodes, WebSocket }),
  async 'NATS client'() {
    const connection = await nats();
    await (await onNats({ connection })).close();
    const ask = (subject, body) => connection.request(subject, body, { timeout: 5000 });
    const subjectOf = (key) => `$KV.${BUCKET}.${key.replace(':', '=')}`;
    const direct = `$JS.API.DIRECT.GET.KV_${BUCKET}.`;
    return {
      get: async (key) => (await ask(direct + subjectOf(key))).string(),
      set: async (key) => (await ask(subjectOf(key), VALUE)).json().seq,
    };
  },
  'natsEngine, connection': async () => onNats({ connection: await nats() }),
  'natsEngine, servers': () => onNats({ servers: urls.nats, WebSocket }),
};

/** Makes calls in `tasks` concurrent loops for `span` ms. Returns wall and CPU time per call. */
async function load(call, span) {
  const [cpu, begun] = [process.cpuUsage(), performance.now()];
  let calls = 0;
  const loop = async () => {
    while (performance.now() - begun < span) await call(KEYS[calls++ % KEYS.length]);
  };
  await Promise.all(Array.from({ length: tasks }, loop));
  const [wallMs, { user, system }] = [performance.now() - begun, process.cpuUsage(cpu)];
  return { wallNs: (1e6 * wallMs) / calls, cpuNs: (1e3 * (user + system)) / calls };
}

const client = await CLIENTS[who]();
const set = (key) => client.set(key, VALUE);
const get = async (key) => {
  if ((await client.get(key)) !== VALUE) throw new Error(`${key} is missing`);
};
for (let at = 0; at < KEYS.length; at += 100) await Promise.all(KEYS.slice(at, at + 100).map(set));
for (const call of [get, set]) await load(call, ms);
const measured = { get: await load(get, ms), set: await load(set, ms) };
process.stdout.write(`${JSON.stringify(measured)}\n`, () => process.exit());
