/**
 * A cache on a cluster of three NATS servers. Two processes share it, and no write is lost when one
 * server is killed. A web page and an application without a NATS client use it through a gateway.
 *
 *     node examples/nats/main.mjs            prints a transcript, then serves the page
 *     node examples/nats/main.mjs --once     exits after the transcript
 *
 * Needs pkg/, nats-server and cargo. `cargo xtask demo --engine nats` provides the first two and
 * runs this.
 */
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

// These need `@nats-io/nats-core`.
import { DistributedCache } from 'tidecache/cluster';
import { natsEngine } from 'tidecache/nats';
import { redisEngine } from 'tidecache/redis';

import { Gateway } from '../gateway.mjs';
import { startOther } from '../other-process.mjs';
import { servePage } from '../site.mjs';
import { begin, say, shown } from '../three-nodes/transcript.mjs';
import { repeated } from './repeated.mjs';
import { NatsCluster } from './servers.mjs';

const BUCKET = 'example';
const OTHER = fileURLToPath(new URL('other.mjs', import.meta.url));

const cluster = new NatsCluster();

async function share(cache, other) {
  begin(
    'Two processes share a bucket of three replicas',
    "const engine = natsEngine({ servers, bucket: 'example', replicas: 3 });\n" +
      'const cache = new DistributedCache({ engine });',
  );
  for (const url of cluster.urls) say('a server listens', url);
  say('set ada', shown(await cache.set('ada', { visits: 1 }, '10m')));
  say('the other gets ada', shown(await other.ask('get', 'ada')));

  begin('Writes are ordered: conditions hold', 'cache.compareAndSet(key, version, value)');
  const { version } = await cache.getEntry('ada');
  await other.ask('set', 'ada', { visits: 2 });
  say('the other sets ada', 'true');
  const late = await cache.compareAndSet('ada', version, { visits: 'late' });
  say('compareAndSet ada', shown(late), 'its version is no longer held');
  say('set ada ifAbsent', shown(await cache.set('ada', 0, { ifAbsent: true })));
  if (late) throw new Error('a condition that does not hold was met');
}

/** Starts a gateway to the bucket. */
function startGateway(options) {
  return Gateway.start(['--engine', `nats://${cluster.hosts.join()}/${BUCKET}`], options);
}

async function shareThrough(cache) {
  const gateway = await startGateway();
  begin(
    'Who brings no client of NATS goes through a gateway',
    `${gateway.command}\nredisEngine({ url: '${gateway.url}' })`,
  );
  const engine = redisEngine({ url: gateway.url });
  const outside = new DistributedCache({ engine, timeout: '1m' });
  try {
    say('outside gets ada', shown(await outside.get('ada')));
    await outside.set('grace', { from: 'outside' }, '10m');
    const found = await cache.get('grace');
    say('inside gets grace', shown(found), 'one cache, whichever way');
    if (found?.from !== 'outside') throw new Error('what was written outside is not there');
  } finally {
    await outside.close();
    await gateway.end();
  }
}

/** Kills one server. Calls in flight through that server may fail, so they are retried. */
async function loseOne(cache, other) {
  begin('One server is killed: what was acknowledged is there', `kill -9 ${cache.nodes[0].id}`);
  const [{ id }] = cache.nodes;
  const start = performance.now();
  await cluster.kill(id);
  say('set alan', shown(await repeated(() => cache.set('alan', { visits: 1 }))));
  say('the other gets alan', shown(await other.ask('repeated', 'get', 'alan')));
  const found = await repeated(() => cache.get('ada'));
  say('get ada', shown(found), `${Math.round(performance.now() - start)} ms since the kill`);
  if (found?.visits !== 2) throw new Error('an acknowledged write was lost');
  cluster.spawn(id);
  await cluster.ready(id);
  say('servers', cache.nodes.map((node) => `${node.id} ${node.state}`).join(', '));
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
  await cluster.start(['n1', 'n2', 'n3']);
  const client = { reconnectTimeWait: 100 };
  const engine = natsEngine({
    servers: cluster.urls,
    bucket: BUCKET,
    replicas: 3,
    client,
  });
  // The long timeout lets calls wait for a new leader, even on a busy machine.
  const cache = new DistributedCache({ engine, timeout: '1m' });
  await cache.connect();
  const other = await startOther(OTHER, [cluster.urls.join(), BUCKET]);
  await share(cache, other);
  await shareThrough(cache);
  await loseOne(cache, other);
  await other.end();
  if (!args.includes('--once')) await showPage(cache);
  await cache.close();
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
