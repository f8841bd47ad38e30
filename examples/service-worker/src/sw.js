import { CacheFirst, createCache, NetworkFirst, route } from 'tidecache/http';
const cache = createCache({ name: 'app' });
cache.precache(self.__WB_MANIFEST);
const fresh = { fetchOptions: { cache: 'no-cache' } }; // past the browser's own cache
const pages = route(({ request }) => request.mode === 'navigate', new NetworkFirst(fresh));
const images = route('/images/*', new CacheFirst({ ...fresh, cacheName: 'img', maxBytes: '20MB' }));
cache.listen({ routes: [pages, images], offlinePage: '/offline.html' });
