/**
 * A load generator for links.mjs, which calls a cache at a given rate. benches/client.rs does the
 * same in Rust.
 *
 * Arguments: the kind of client, comma-separated URLs, and how many clients take turns. It reads
 * lines of two numbers: calls to start per second, and how many may be in flight. Ten times a
 * second it prints how many calls have succeeded and failed so far. It replies to an IPC message
 * with its memory use after a garbage collection.
 */
import { createInterface } from 'node:readline';

const [kind, list, clients] = process.argv.slice(2);
const urls = list.split(',');
const [KEYS, VALUE] = [100, 'x'.repeat(1000)];

const entry = (name) => import(new URL(`../../pkg/${name}.js`, import.meta.url));
const onRedis = async (options) => ({ engine: (await entry('redis')).redisEngine(options) });
const quiet = (client) => client.on('error', () => undefined);

const OPTIONS = {
  nodes: () => ({ nodes: urls }),
  gateway: () => onRedis({ url: list }),
  ioredis: async () => onRedis({ client: quiet(new (await import('ioredis')).Redis(list)) }),
  'node-redis': async () => {
    const { createClient } = await import('redis');
    return onRedis({ client: await quiet(createClient({ url: list })).connect() });
  },
  nats: async () => ({ engine: (await entry('nats')).natsEngine({ servers: urls, bucket: 'b' }) }),
};

const { DistributedCache } = await entry('cluster');
const caches = [];
while (caches.length < Number(clients)) {
  caches.push(new DistributedCache(await OPTIONS[kind]()));
  await caches.at(-1).connect();
}
for (let key = 0; key < KEYS; key += 1) await caches[0].set(`key:${key}`, VALUE);

let [rate, most, due, begun, succeeded, failed] = [0, 0, 0, 0, 0, 0];
let last = performance.now();
createInterface({ input: process.stdin })
  .on('line', (line) => ([rate, most] = line.split(' ').map(Number)))
  .on('close', () => process.exit());
setInterval(() => {
  due += (rate * (performance.now() - last)) / 1000;
  last = performance.now();
  for (; due >= 1; due -= 1) {
    if (begun - succeeded - failed >= most) continue;
    const key = `key:${(begun * 7) % (KEYS - 1)}`;
    const cache = caches[begun % caches.length];
    (begun++ % 5 === 0 ? cache.set(key, VALUE) : cache.get(key)).then(
      () => (succeeded += 1),
      () => (failed += 1),
    );
  }
}, 5);
process.on('message', () => {
  globalThis.gc();
  process.send(process.memoryUsage());
});
setInterval(() => console.log(`${succeeded} ${failed}`), 100);
