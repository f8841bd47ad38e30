/** Runs the workload of benches/client.rs with the JavaScript client, and prints a line of JSON. */
import { Redis } from 'ioredis';
import { WebSocket } from 'ws';

const KEYS = 1_000;
const VALUE = 'x'.repeat(100);
const WARM_UP_MS = 1_000;

const entry = process.env.TIDECACHE_BENCH_CLUSTER;
const { DistributedCache } = await import(entry);
const { redisEngine } = await import(new URL('redis.js', entry).href);
const { kind, urls, op, tasks, ms } = JSON.parse(process.argv[2]);

const client = kind === 'engine' ? new Redis(urls[0], { enableAutoPipelining: true }) : undefined;
const where = client ? { engine: redisEngine({ client }) } : { nodes: urls, WebSocket };
const cache = new DistributedCache({ ...where, timeout: '5s' });

/** Makes calls in `tasks` concurrent loops for `span` ms, and returns the number of calls. */
async function load(span) {
  const end = performance.now() + span;
  let all = 0;
  const loop = async (_, task) => {
    for (let calls = 0; performance.now() < end; calls++, all++) {
      const key = `key:${(task * 131 + calls * 617) % KEYS}`;
      const result = await (op === 'get' ? cache.get(key) : cache.set(key, VALUE));
      if (result === undefined) throw new Error('a stored key is missing');
    }
  };
  await Promise.all(Array.from({ length: tasks }, loop));
  return all;
}

await cache.connect();
await cache.setMany(Array.from({ length: KEYS }, (_, key) => [`key:${key}`, VALUE]));
await load(WARM_UP_MS);
const [cpu, begun] = [process.cpuUsage(), performance.now()];
const calls = await load(ms);
const [wallMs, { user, system }] = [performance.now() - begun, process.cpuUsage(cpu)];
await cache.close();
client?.disconnect();
console.log(
  JSON.stringify({ wallNs: (1e6 * wallMs) / calls, cpuNs: (1e3 * (user + system)) / calls }),
);
