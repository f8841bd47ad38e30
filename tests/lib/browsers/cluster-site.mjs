/** Clusters for pages: the project that they are served from, and what runs in them. */
import { makeProject } from '../projects/project.mjs';
import { LONG_TIMEOUT_MS } from '../wait.mjs';
import { PACKAGE } from './site.mjs';

const BLANK = '<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />';

/** A node in a worker whose name is its id. */
const NODE = `import { CacheNode } from '${PACKAGE}/cluster.js';
new CacheNode({ id: self.name, maxTimeout: ${LONG_TIMEOUT_MS} }).attach(self);
`;

/** A client in a worker or service worker: uses the cache that it is told of, and says what came. */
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

/** Makes the project of that name; its pages are served from its folder. */
export function makeClusterSite(name) {
  return makeProject(name, { 'blank.html': BLANK, 'node.js': NODE, 'client.js': CLIENT });
}

/**
 * Runs in a page: three nodes in workers, 32 visitors who write and read back, each a key of its
 * own, and one worker that is terminated meanwhile. Returns what they saw.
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
  // Only timeouts show that a worker is gone. These let some pass; who is alive recovers from them.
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
