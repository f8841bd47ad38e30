/** Precaches the playground, so that it works offline. The build fills in the list of files. */

import { createCache } from 'tidecache/http';

declare const FILES_TO_KEEP: readonly { url: string; revision: string }[];

/** The members of service worker events that are used here. */
interface WorkerEvent extends Event {
  readonly request: Request;
  waitUntil(work: Promise<unknown>): void;
  respondWith(response: Promise<Response>): void;
}

function listen(type: string, listener: (event: WorkerEvent) => void): void {
  addEventListener(type, listener as (event: Event) => void);
}

const cache = createCache({ name: 'tidecache-playground', maxBytes: '10MB' });
const kept = cache.precache(FILES_TO_KEEP);
const handler = cache.handler({ fallback: fetch });

listen('install', (event) => {
  event.waitUntil(kept);
});
listen('activate', (event) => {
  event.waitUntil(cache.prunePrecache());
});
listen('fetch', (event) => {
  // Handle only GET, because Firefox and WebKit alter form data that a service worker forwards.
  if (event.request.method === 'GET') {
    event.respondWith(handler(event.request, event));
  }
});
