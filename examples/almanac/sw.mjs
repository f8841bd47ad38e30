/** The service worker of the almanac example. */

import { CacheFirst, createCache, HttpSemantics, route } from 'tidecache/http';

const cache = createCache({ name: 'almanac', maxBytes: '5MB' });

// Precaches the page's own files. A build tool would generate the revisions.
cache.precache([
  { url: 'index.html', revision: '1' },
  { url: 'main.mjs', revision: '1' },
  { url: 'style.css', revision: '1' },
]);

const here = new URL('harbours/', location.href).pathname;
// These responses have `public` and a lifetime. For others, the page has to name its user:
// await setUser(user?.id ?? null), from 'tidecache/register'
cache.listen({
  routes: [
    // Pictures never change, so serve them from the cache. Keep at most 30.
    route(`${here}*.svg`, new CacheFirst({ cacheName: 'pictures', maxEntries: 30 })),
    // Tide data follows its HTTP caching headers. If the request fails, stale data is served.
    route(`${here}*.json`, new HttpSemantics({ staleIfError: '7d' })),
  ],
});

// Handles the page's commands. Each reply contains the cache statistics.
addEventListener('message', (event) => {
  const [port] = event.ports;
  const answer = async () => {
    if (event.data === 'forget') await cache.purge({ prefix: new URL('harbours/', location.href) });
    port.postMessage(cache.stats());
  };
  event.waitUntil(answer());
});
