/** The packed package as a private cache in Node: `createCache({ partition }).fetch(fetch)`. */
import { load } from '../../lib/package.mjs';

export const edition = 'private';

/** Starts a private cache in memory. */
export async function start(origin) {
  const { createCache } = await load('tidecache/http');
  const cache = createCache({ storage: 'memory', partition: () => 'me' });
  const settled = () => cache.settled();
  return { fetch: cache.fetch(globalThis.fetch), base: origin, settled, stop: async () => {} };
}
