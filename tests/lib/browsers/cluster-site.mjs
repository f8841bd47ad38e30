/** A site for browser tests of `tidecache/cluster`, and the scripts that run in its pages. */
import { readFileSync } from 'node:fs';

import { makeProject } from '../projects/project.mjs';
import { LONG_TIMEOUT_MS } from '../wait.mjs';
import { PACKAGE } from './site.mjs';

const BLANK = '<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />';

/** Worker script that runs a `CacheNode`. The worker's name is the node's id. */
const NODE = `import { CacheNode } from '${PACKAGE}/cluster.js';
new CacheNode({ id: self.name, maxTimeout: ${LONG_TIMEOUT_MS} }).attach(self);
`;

/**
 * Script of a node in a worker or shared worker. A message sets its epoch, and the reply is its
 * number of connections.
 */
const COUNTING_NODE = `import { CacheNode } from '${PACKAGE}/cluster.js';
const node = new CacheNode({ id: self.name, maxTimeout: ${LONG_TIMEOUT_MS} });
const serve = (port) => {
  node.attach(port);
  port.addEventListener('message', async ({ data: { epoch }, ports: [answer] }) => {
    if (epoch === undefined) return;
    await node.start();
    if (epoch > node.epoch) await node.reconfigure(epoch);
    answer.postMessage(node.getStats().connections);
  });
};
if ('onconnect' in self) self.onconnect = ({ ports: [port] }) => serve(port);
else serve(self);
`;

/**
 * Script of a client in a worker or service worker. Each message has the options of a cache, and
 * the reply has the result of a write and a read.
 */
const CLIENT = `import { DistributedCache } from '${PACKAGE}/cluster.js';
const use = async ({ key, ...options }) => {
  const cache = new DistributedCache({ timeout: ${LONG_TIMEOUT_MS}, ...options });
  await cache.set(key, new Map([['at', new Date(0)]]));
  const value = await cache.get(key);
  const states = cache.nodes.map(({ state }) => state);
  await cache.close();
  return { value, states, scope: self.constructor.name };
};
addEventListener('message', ({ data, ports: [port] }) => {
  use(data).catch((error) => ({ error: String(error) })).then((one) => port.postMessage(one));
});
`;

/** Creates the project `name`, whose folder is the root of the site. */
export function makeClusterSite(name) {
  const helper = (file) => readFileSync(new URL(`../${file}`, import.meta.url), 'utf8');
  return makeProject(name, {
    'blank.html': BLANK,
    'node.js': NODE,
    'counting-node.js': COUNTING_NODE,
    'client.js': CLIENT,
    'random.mjs': helper('random.mjs'),
    'cluster/shared-ports.mjs': helper('cluster/shared-ports.mjs'),
  });
}

/**
 * Runs in a page: up to five caches open and close on three workers, or on one shared worker.
 * Before that, the nodes change their epoch twice: without a cache, and with one. Returns the
 * failures.
 */
export async function shareWorkers({ from, timeout, kind, seeds }) {
  const { DistributedCache } = await import(`${from}/cluster.js`);
  const { comeAndGo, fill } = await import(`${location.origin}/cluster/shared-ports.mjs`);
  const nodes = (kind === 'Worker' ? ['a', 'b', 'c'] : ['a']).map((id) => {
    const worker = new globalThis[kind]('/counting-node.js', { type: 'module', name: id });
    return { id, address: worker.port ?? worker };
  });
  const askNode = (address, epoch) =>
    new Promise((resolve) => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => resolve(data);
      address.postMessage({ epoch }, [port2]);
    });
  const askAll = (epoch) => Promise.all(nodes.map(({ address }) => askNode(address, epoch)));
  const open = (epoch = 3) => new DistributedCache({ nodes, epoch, timeout, defaultTtl: '12h' });
  await askAll(2);
  const first = open(2);
  await first.connect();
  await askAll(3);
  await first.reconfigure(nodes, 3);
  await fill(first);
  await first.close();
  for (const seed of seeds) {
    const { hits, faults } = await comeAndGo({ open, seed, lanes: 5 });
    const left = await askAll(3);
    if (hits === 0) faults.push('no read was answered');
    if (left.some((count) => count > 0)) faults.push(`connections are left: ${left}`);
    if (faults.length > 0) return [`SEED=${seed}`, ...faults];
  }
  return [];
}

/**
 * Runs in a page: 32 concurrent visitors each write and read back their own key on three nodes in
 * workers, and one worker is terminated meanwhile. Returns the failures, counts and node states.
 */
export async function loseWorker({ from, timeout }) {
  const { DistributedCache } = await import(`${from}/cluster.js`);
  const workers = ['a', 'b', 'c'].map((name) => new Worker('/node.js', { type: 'module', name }));
  const nodes = workers.map((address, at) => ({ id: 'abc'[at], address }));
  const cache = new DistributedCache({ nodes, readQuorum: 2, writeQuorum: 2, timeout });
  await cache.connect();
  const seen = { failures: [], before: 0, after: 0, misses: 0, wrong: 0 };
  const ROUNDS = 1_000;
  let phase = 'before';
  const visit = async (key) => {
    for (let at = 0; phase !== 'over'; at++) {
      try {
        await cache.set(key, at);
        const value = await cache.get(key);
        if (value === undefined) seen.misses++;
        else if (value !== at) seen.wrong++;
      } catch (error) {
        seen.failures.push(String(error));
      }
      if (phase !== 'over' && ++seen[phase] === ROUNDS) {
        phase = phase === 'before' ? 'after' : 'over';
        workers[2].terminate();
      }
    }
  };
  const visitors = Array.from({ length: 32 }, (_, visitor) => visit(`visitor ${visitor}`));
  await Promise.all(visitors);
  // Only timeouts reveal a terminated worker, so provoke some. The live nodes recover from them.
  const statesNow = () => cache.nodes.map(({ id, state }) => `${id} ${state}`);
  const isSettled = () => statesNow().join() === 'a up,b up,c suspect';
  for (let ms = 50; ms < timeout && !isSettled(); ms *= 1.5) {
    const ask = () => cache.get('k', undefined, { consistency: 'all', timeout: Math.round(ms) });
    await Promise.allSettled(Array.from({ length: 5 }, ask));
  }
  const states = statesNow();
  await cache.close();
  for (const worker of workers) worker.terminate();
  return { ...seen, states };
}
