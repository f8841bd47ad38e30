/** Scenarios for the options of strategies, with a function as the network. */
import { load } from '../../lib/package.mjs';
import { elapse } from '../../lib/time/virtual-time.mjs';
import { manualClock } from '../../lib/tools.mjs';

export const http = await load('tidecache/http');
const { CacheOnly, HttpSemantics } = http;

export const PAGE = 'https://a.example/page';

/**
 * Returns an in-memory HTTP cache and its clock. `get(strategy, path)` resolves with the body. That
 * is the number of the network request, unless `answer(request, count)` returns a response.
 */
export function world(options = {}, answer = () => undefined) {
  const clock = manualClock(1_700_000_000_000);
  const cache = http.createCache({ storage: 'memory', clock, ...options });
  const asked = [];
  const network = async (request) => {
    const count = asked.push(request);
    const headers = { 'cache-control': 'max-age=60' };
    return (await answer(request, count)) || new Response(String(count), { headers });
  };
  const get = async (strategy, path = '', init = undefined) => {
    const response = await cache.fetch(network, strategy)(PAGE + path, init);
    const text = await response.text();
    await cache.settled();
    return text;
  };
  return { cache, clock, asked, network, get };
}

/** Returns the scenarios for a strategy's cache limits. `make(options)` creates the strategy. */
export const limits = (make) => ({
  maxEntries: async (option) => {
    const { cache, get } = world();
    await get(make(option(1))).catch(() => undefined);
    for (const path of ['1', '2', '3']) await get(new HttpSemantics(), path);
    return cache.stats().entries;
  },
  maxBytes: async (option) => {
    const { cache, get } = world();
    await get(make(option(1))).catch(() => undefined);
    await get(new HttpSemantics());
    return cache.stats().entries;
  },
});

/** Returns the scenarios for the options of a strategy that stores responses. */
export const stores = (make) => ({
  ...limits(make),
  cacheName: async (option) => {
    const { get } = world();
    await get(make(option('mine')));
    return get(new CacheOnly({ cacheName: 'mine' }));
  },
  plugins: async (option) => {
    const { get } = world();
    const plugin = { cacheWillUpdate: () => null };
    await get(make(option([plugin])));
    return get(new CacheOnly());
  },
  tags: async (option) => {
    const { cache, get } = world();
    await get(make(option(['t'])));
    return cache.purge({ tag: 't' });
  },
  opaque: async (option) => {
    const shown = { type: { value: 'opaque' }, status: { value: 0 } };
    const reasons = [];
    // Memory cannot store an opaque response, and reports that once the option allows storing it.
    const { get } = world({ on: ({ reason }) => reasons.push(reason) }, () =>
      Object.defineProperties(new Response('1'), shown),
    );
    await get(make(option({ maxEntries: 1, bytes: 10 })));
    return reasons;
  },
});

/** Returns the scenarios for the options of a strategy that reads the cache. */
export const looks = (make) => ({
  maxAgeSeconds: async (option) => {
    // `NetworkFirst` reads the cache only if the network fails.
    const isDown = make({}) instanceof http.NetworkFirst;
    const { clock, get } = world({}, (_, count) => isDown && count > 1 && Promise.reject('down'));
    await get(new HttpSemantics());
    clock.advance(30_000);
    return get(make(option(10)));
  },
  matchOptions: async (option) => {
    const { cache, get } = world();
    const strategy = make(option({ ignoreSearch: true }));
    await get(strategy, '?a=1');
    await get(strategy, '?a=2');
    return cache.stats().entries;
  },
});

/** Returns the scenarios for the options of a strategy that uses the network. */
export const asks = (make) => ({
  networkTimeoutSeconds: async (option) => {
    const { asked, get } = world({}, () => elapse(50).then(() => undefined));
    const strategy = make(option(0.001));
    // The second request waits for the first, but no longer than the timeout.
    await Promise.allSettled([get(strategy), get(strategy)]);
    return asked.length;
  },
  fetchOptions: async (option) => {
    const { asked, get } = world();
    await get(make(option({ headers: { 'x-own': '1' } })));
    return asked[0].headers.get('x-own');
  },
});
