import { CacheFirst, createCache, NetworkFirst, route } from 'tidecache/http';
const cache = createCache({ name: 'app' });
const files = cache.precache(self.__WB_MANIFEST);
const fresh = { fetchOptions: { cache: 'no-cache' } }; // past the browser's own cache
const pages = route(({ request }) => request.mode === 'navigate', new NetworkFirst(fresh));
const images = route('/images/*', new CacheFirst({ ...fresh, cacheName: 'img', maxBytes: '20MB' }));
const handler = cache.handler({ routes: [pages, images], offlinePage: '/offline.html' });
addEventListener('install', (event) => event.waitUntil(files));
addEventListener('activate', (event) => event.waitUntil(Promise.all([cache.prunePrecache(), clients.claim()])));
addEventListener('fetch', (event) => event.respondWith(handler(event.request, event)));
