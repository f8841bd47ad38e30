/**
 * A cache on a cluster of three Valkey masters, shared by two processes. It shows sharding across
 * all three, conditional writes, near cache invalidation when the other process writes, and the
 * loss of one master. A web page and a process without a Valkey client use it through a gateway.
 *
 *     node examples/valkey-cluster/main.mjs            prints a transcript, then serves the page
 *     node examples/valkey-cluster/main.mjs --once     exits after the transcript
 *
 * Needs pkg/, valkey-server and cargo. `cargo xtask demo --engine valkey` provides the first two
 * and runs this.
 */
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

import { CacheConnectionError } from 'tidecache/cluster';

import { Gateway } from '../gateway.mjs';
import { startOther } from '../other-process.mjs';
import { servePage } from '../site.mjs';
import { begin, say, shown } from '../three-nodes/transcript.mjs';
import { openCache } from './open.mjs';
import { until, ValkeyCluster } from './servers.mjs';

const OTHER = fileURLToPath(new URL('other.mjs', import.meta.url));
const KEYS = Array.from({ length: 300 }, (_, at) => `key ${at}`);

const cluster = new ValkeyCluster();

/** Starts a gateway to the cluster. */
function startGateway(options) {
  const servers = cluster.ports.map((port) => `127.0.0.1:${port}`).join();
  return Gateway.start(['--engine', `redis+cluster://${servers}`, '--prefix', 'example:'], options);
}

/** Reads every key with a timeout of one second, and counts the hits, misses and errors. */
async function readAll(cache) {
  const counts = { hits: 0, misses: 0, errors: 0 };
  const read = async (key) => {
    try {
      counts[
        (await cache.get(key, undefined, { timeout: '1s' })) === undefined ? 'misses' : 'hits'
      ]++;
    } catch (error) {
      if (!(error instanceof CacheConnectionError)) throw error;
      counts.errors++;
    }
  };
  await Promise.all(KEYS.map(read));
  return counts;
}

async function share(cache, other) {
  begin(
    'Two processes share what three masters hold',
    'const engine = redisEngine({ client: createCluster({ rootNodes }) });\n' +
      'const cache = new DistributedCache({ engine });',
  );
  await cache.setMany(KEYS.map((key) => [key, { key }]));
  for (const port of cluster.ports) {
    say(`master ${port}`, `${await cluster.ask(port, 'DBSIZE')} keys`);
  }
  say('set ada', shown(await cache.set('ada', { visits: 1 }, '10m')));
  say('the other gets ada', shown(await other.ask('get', 'ada')));
  const { version } = await cache.getEntry('ada');
  await other.ask('set', 'ada', { visits: 2 });
  const late = await cache.compareAndSet('ada', version, { visits: 'late' });
  say('compareAndSet ada', shown(late), 'the other has written since');
  if (late) throw new Error('a condition that does not hold was met');
}

async function keepNear(cache, other) {
  begin(
    'Near copies, dropped when anybody writes',
    'const cache = new DistributedCache({ engine, near: new TTLCache({ maxSize: 1000 }) });\n' +
      "cache.get('ada', undefined, { consistency: 'one' })",
  );
  const near = () => cache.get('ada', undefined, { consistency: 'one' });
  for (let at = 0; at < 100; at++) await near();
  say('100 reads of ada', `${cache.getStats().nearHits} from memory`);
  await other.ask('set', 'ada', { visits: 3 });
  const start = performance.now();
  await until('the near copy is dropped', async () => (await near()).visits === 3);
  say('the other writes', `seen ${(performance.now() - start).toFixed(1)} ms after`);
}

async function shareThrough(cache, gateway) {
  begin(
    'Who cannot reach the servers goes through a gateway, and needs no client of Valkey',
    `${gateway.command}\nredisEngine({ url: '${gateway.url}' })`,
  );
  const outside = await startOther(OTHER, [gateway.url]);
  say('outside gets ada', shown(await outside.ask('get', 'ada')));
  await outside.ask('set', 'alan', { from: 'outside' }, '10m');
  say('inside gets alan', shown(await cache.get('alan')), 'one cache, whichever way');
  const { version } = await cache.getEntry('alan');
  await outside.ask('set', 'alan', { from: 'outside, again' });
  if (await cache.compareAndSet('alan', version, 'late')) throw new Error('a write was not seen');
  await outside.end();
}

async function loseOne(cache) {
  const [port] = cluster.ports;
  begin(
    'One master is killed: its keys are errors, not misses; the rest goes on',
    `kill -9 ${port}`,
  );
  await cluster.kill(port);
  let counts;
  await until('the other masters answer', async () => {
    counts = await readAll(cache);
    return counts.hits > 0;
  });
  say('300 reads', JSON.stringify(counts));
  if (counts.errors === 0) throw new Error('one of three was to fail');
  await cluster.spawn(port);
  await until('the master answers again', async () => {
    counts = await readAll(cache);
    return counts.errors === 0;
  });
  say('it returns, empty', JSON.stringify(counts), 'with a replica, it would have taken over');
}

/** Serves the page and a gateway that allows its origin, until the process is interrupted. */
async function showPage(cache) {
  const site = await servePage(new URL('./', import.meta.url));
  const gateway = await startGateway({ origins: new URL(site.url).origin });
  site.tell({ url: gateway.url });
  begin('A page shares it, too, through a gateway of its own', `open ${site.url}`);
  console.log('Ctrl+C ends it.');
  const shared = setInterval(() => void cache.set('clock', new Date()).catch(() => {}), 1000);
  await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
  clearInterval(shared);
  await gateway.end();
  await site.close();
}

async function main(args) {
  await cluster.start(3);
  const { cache, client } = await openCache(cluster.ports);
  const gateway = await startGateway();
  try {
    await cache.connect();
    const other = await startOther(OTHER, [cluster.ports.join()]);
    await share(cache, other);
    await keepNear(cache, other);
    await other.end();
    await shareThrough(cache, gateway);
    await loseOne(cache);
    if (!args.includes('--once')) await showPage(cache);
  } finally {
    await gateway.end();
    await cache.close();
    client.destroy();
  }
}

try {
  await main(process.argv.slice(2));
  await cluster.stop();
} catch (error) {
  console.error(error);
  await cluster.stop();
  // Exit explicitly, because open connections would wait for the servers to come back.
  process.exit(1);
}
