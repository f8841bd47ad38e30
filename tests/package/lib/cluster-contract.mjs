/**
 * A smoke test of `tidecache/cluster` that every runtime runs, like contract.mjs for the local
 * caches. It starts three nodes in one process and calls them through their `fetch` method, which
 * works in every runtime.
 *
 * The function must be self-contained, because its source text is run in each runtime.
 */
import { CLUSTER_NAMES } from '../../lib/projects/contract.mjs';

/** Exercises each main feature, and returns the results in a JSON-serializable form. */
export async function clusterContract(tidecache) {
  const { CacheConnectionError, CacheError, CacheNode, DistributedCache } = tidecache;
  const result = { names: Object.keys(tidecache).sort() };
  const nodes = ['a', 'b', 'c'].map(
    (id) => new CacheNode({ id, tokens: ['secret'], maxTimeout: '1m' }),
  );
  const down = new Set();
  const address = (node) => ({
    id: node.id,
    address: {
      async request(frame, { signal }) {
        if (down.has(node.id)) throw new Error('down');
        const request = new Request('http://node/v1/frames', {
          method: 'POST',
          headers: {
            authorization: 'Bearer secret',
            'content-type': 'application/vnd.tidecache.resp3',
          },
          body: frame.slice(),
          signal,
        });
        return new Uint8Array(await (await node.fetch(request)).arrayBuffer());
      },
    },
  });
  const cache = new DistributedCache({ nodes: nodes.map(address), timeout: '1m' });
  const text = (value) => String(value instanceof Date ? Number(value) : value);

  const missed = await cache.get('a', 'default');
  await cache.set('a', new Map([['b', [1n, null, undefined, new Date(0)]]]), '1m');
  const found = await cache.get('a');
  await cache.set('doubles', new Float64Array([1.5, -2]));
  const doubles = await cache.get('doubles');
  result.values = [missed, found.get('b').map(text), doubles.constructor.name, [...doubles]];
  result.kept = [await cache.touch('a', '2m'), await cache.has('a'), await cache.delete('a')];
  result.gone = [await cache.has('a'), await cache.delete('a')];

  const news = cache.namespace('news', { tags: ['front'], staleIfError: '1h' });
  await news.set('a', 'old');
  await news.expire('a');
  news.on('error', () => undefined);
  const load = () => news.getOrSet('a', () => Promise.reject('down')).catch(String);
  result.stale = [await load(), await cache.invalidateTags('front'), await load()];

  down.add('c');
  await cache.setMany({ x: 1, y: 2 });
  result.oneDown = [...(await cache.getMany(['x', 'y'])).values()];
  await cache.clear();
  result.cleared = await cache.has('x');
  result.loaded = await cache.getOrSet('z', async ({ key }) => `${key} loaded`);

  down.add('b');
  const failures = [
    () => cache.get('x', 'default', { timeout: '200ms' }),
    () => cache.get(1),
    () => cache.set('f', () => 1),
    () => cache.set('f', 1, Infinity),
    () => cache.set('f', 1, { ifAbsent: true }),
    () => cache.close().then(() => cache.get('a')),
  ];
  result.errors = [];
  for (const failure of failures) {
    const error = await failure().catch((caught) => caught);
    const base = [CacheConnectionError, CacheError, RangeError].find((one) => error instanceof one);
    result.errors.push(`${error?.name} ${error?.code} ${base?.name}`);
  }
  return result;
}

/** The expected result of {@link clusterContract} in every runtime. */
export const CLUSTER_EXPECTED = {
  names: CLUSTER_NAMES,
  values: ['default', ['1', 'null', 'undefined', '0'], 'Float64Array', [1.5, -2]],
  kept: [true, true, true],
  gone: [false, false],
  stale: ['old', 1, 'down'],
  oneDown: [1, 2],
  cleared: false,
  loaded: 'z loaded',
  errors: [
    'CacheQuorumError ERR_CACHE_QUORUM CacheConnectionError',
    'CacheKeyError ERR_CACHE_INVALID_KEY CacheError',
    'CacheSerializationError ERR_CACHE_SERIALIZATION CacheError',
    'RangeError ERR_CACHE_INVALID_ARGUMENT RangeError',
    'CacheError ERR_CACHE_UNSUPPORTED CacheError',
    'CacheError ERR_CACHE_CLOSED CacheError',
  ],
};

const list = CLUSTER_NAMES.join(', ');
const call = `${clusterContract}\nconst run = () => clusterContract({ ${list} });\n`;
const print = 'run().then((result) => console.log(JSON.stringify(result)));\n';

/** Scripts that run the contract as an ES module, as CommonJS, and as a workerd worker. */
export const CLUSTER_SCRIPTS = {
  module: `import { ${list} } from 'tidecache/cluster';\n${call}${print}`,
  common: `const { ${list} } = require('tidecache/cluster');\n${call}${print}`,
  worker: `import { ${list} } from 'tidecache/cluster';\n${call}
export default { fetch: async () => Response.json(await run()) };\n`,
};
