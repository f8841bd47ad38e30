/**
 * A cluster of three node processes, and a client. One node is killed, reads and writes continue,
 * and then the node restarts empty and is repaired. Prints a transcript and exits.
 *
 *     node examples/three-nodes/main.mjs
 *
 * Needs pkg/. `cargo xtask demo` runs this, too.
 */
import { setTimeout as pause } from 'node:timers/promises';

import { CacheQuorumError, DistributedCache } from 'tidecache/cluster';

import { reservePorts } from './ports.mjs';
import { NodeProcesses } from './processes.mjs';
import { begin, say, shown } from './transcript.mjs';

/** A long timeout for very busy machines. No call normally reaches it. The default is 1 s. */
const TIMEOUT = '1m';

const nodes = new NodeProcesses();

/** Returns a client. `wrong` overrides addresses by node id, to make those nodes unreachable. */
function connect(wrong = {}) {
  const addresses = { ...nodes.addresses, ...wrong };
  return new DistributedCache({
    // Keys are assigned to nodes by id, so a node keeps its keys when its address changes.
    nodes: Object.entries(addresses).map(([id, address]) => ({ id, address })),
    token: nodes.token,
    defaultTtl: '10m',
    timeout: TIMEOUT,
    // The defaults for three nodes: each entry is on all three, and reads and writes need two.
    replicationFactor: 3,
    readQuorum: 2,
    writeQuorum: 2,
  });
}

/** Returns the ids of the running nodes that hold `key`. Each is queried as a cluster of one. */
async function holders(key) {
  const ask = async (id) => {
    const address = nodes.addresses[id];
    const alone = new DistributedCache({
      nodes: [{ id, address }],
      token: nodes.token,
      timeout: TIMEOUT,
    });
    const isHeld = await alone.has(key);
    await alone.close();
    return isHeld ? id : [];
  };
  const held = await Promise.all(nodes.running.map(ask));
  return held.flat();
}

const heldBy = (ids) => `held by ${ids.join(' ') || 'nobody'}`;

/** Resolves when the client, which reconnects automatically, is connected to every node. */
async function allUp(cache) {
  while (!cache.nodes.every(({ state }) => state === 'up')) await pause(50);
  // A restarted node cannot know which data it lost, so it rejects old writes for half a second.
  await cache.connect();
}

/** Reads a key, and prints the value and the nodes that hold it. */
async function read(cache, key, { consistency = 'quorum' } = {}) {
  const value = await cache.get(key, undefined, { consistency });
  say(`get ${key} by ${consistency}`, shown(value), heldBy(await holders(key)));
}

/** Writes a key, and prints the result and the nodes that hold it. */
async function write(cache, key, value) {
  const done = await cache.set(key, value);
  // Two nodes have it now; the third may get it a moment later, or turn out to be down.
  const reached = () => cache.nodes.filter(({ state }) => state === 'up').length;
  let ids = await holders(key);
  while (ids.length < reached()) ids = await holders(key);
  say(`set ${key} to ${shown(value)}`, shown(done), heldBy(ids));
}

/** A second client gets a stale value while the source fails, until its tag is invalidated. */
async function shareLoads(cache) {
  const other = connect();
  const how = { tags: ['prices'], staleIfError: '1h' };
  const down = () => Promise.reject(new Error('the database is down'));
  const ask = async (what, loader) => {
    const { value, status } = await other.getOrSetEntry('tea', loader, how);
    say(what, shown(value), `${status}, on a second client`);
  };
  other.on('error', () => undefined);
  await cache.set('tea', 4, how);
  say('set tea to 4, expire it', shown(await cache.expire('tea')), "tag 'prices', staleIfError 1h");
  await ask('getOrSet tea, source down', down);
  say('invalidateTags prices', shown(await cache.invalidateTags('prices')));
  await ask('getOrSet tea', () => 5);
  await other.close();
}

async function main() {
  await Promise.all(['a', 'b', 'c'].map((id) => nodes.start(id)));
  const cache = connect();
  await cache.connect();
  await allUp(cache);

  begin(
    'A cluster: three nodes, each a process of its own',
    'const cache = new DistributedCache({ nodes, token });   // R = 2, W = 2 of N = 3',
  );
  for (const [id, url] of Object.entries(nodes.addresses)) say(`node ${id} listens`, url);
  await write(cache, 'ada', { visits: 1 });
  await read(cache, 'ada');
  await shareLoads(cache);

  begin('One is killed: two of three still answer', 'kill -9 c');
  await nodes.kill('c');
  await read(cache, 'ada');
  await write(cache, 'ada', { visits: 2 });
  await read(cache, 'ada');
  say('nodes', cache.nodes.map(({ id, state }) => `${id} ${state}`).join(', '));

  begin('It returns, empty, and says so: reads ask the others, writes reach it', 'node node.mjs c');
  await nodes.start('c');
  await allUp(cache);
  await read(cache, 'ada');
  await write(cache, 'ada', { visits: 3 });

  begin(
    'A client that cannot reach it writes; the next read repairs it',
    'const writer = new DistributedCache({ nodes: [a, b, unreachable] });',
  );
  const [nobody] = await reservePorts(1);
  const writer = connect({ c: `ws://127.0.0.1:${nobody}` });
  await write(writer, 'alan', { visits: 1 });
  await writer.close();
  await read(cache, 'alan', { consistency: 'all' });
  say('getStats', `repairs: ${cache.getStats().repairs}`);

  begin('Two are killed: an error that says why, never a wrong answer', 'kill -9 b c');
  await Promise.all([nodes.kill('b'), nodes.kill('c')]);
  try {
    await cache.get('ada');
    throw new Error('one node of three has answered for all');
  } catch (error) {
    if (!(error instanceof CacheQuorumError)) throw error;
    const [what, ...why] = error.message.split('. ');
    say('get ada', error.code, what);
    for (const sentence of why) say('', '', sentence);
  }
  await cache.close();
}

try {
  await main();
} catch (error) {
  console.error(error);
  process.exitCode = 1;
} finally {
  await nodes.killAll();
}
