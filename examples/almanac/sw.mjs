/** The worker of the almanac. */

import { CacheFirst, createCache, HttpSemantics, route } from 'tidecache/http';

const cache = createCache({ name: 'almanac', maxBytes: '5MB' });

// The files that the page is made of. A build tool would write the revisions.
cache.precache([
  { url: 'index.html', revision: '1' },
  { url: 'main.mjs', revision: '1' },
  { url: 'style.css', revision: '1' },
]);

const here = new URL('harbours/', location.href).pathname;
cache.listen({
  routes: [
    // Pictures never change; thirty of them at most.
    route(`${here}*.svg`, new CacheFirst({ cacheName: 'pictures', maxEntries: 30 })),
    // Tides say themselves how long they hold, and old ones are better than none.
    route(`${here}*.json`, new HttpSemantics({ staleIfError: '7d' })),
  ],
});

// What the page asks of the worker by hand.
addEventListener('message', (event) => {
  const [port] = event.ports;
  const answer = async () => {
    if (event.data === 'forget') await cache.purge({ prefix: new URL('harbours/', location.href) });
    port.postMessage(cache.stats());
  };
  event.waitUntil(answer());
});
