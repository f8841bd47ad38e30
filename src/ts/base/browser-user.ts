/** The user whom a page has named. Pages and the service worker read it from Cache Storage. */

import { describe, wrongType } from './errors.js';

const CACHE = 'tidecache/%user';
/** The `type` of the message with which a page asks the worker to remove a user's responses. */
export const FORGET = 'tidecache/forget';
/**
 * What `setUser(null)` stores; no encoded id equals it. It keeps a guest's responses apart from
 * those that were stored before any call, which may be anybody's.
 */
export const GUEST = '%';

/** The last call of `setUser`. Calls take effect in their order, also if nobody awaits them. */
let lastChange: Promise<unknown> | undefined;

/** Resolves with the id of the user, as a part of a URL; `''` before the first `setUser`. */
export async function readUser(): Promise<string> {
  try {
    const stored = await caches.match('/', { cacheName: CACHE });
    return (await stored?.text()) ?? '';
  } catch {
    // The browser has no Cache Storage, or blocks it.
    return '';
  }
}

/**
 * Tells the service worker who is signed in; pass `null` for nobody. Await it at each start,
 * sign-in and sign-out, before the page requests that user's data. It applies to all tabs of the
 * origin, and lasts until the next call. On a server it does nothing.
 *
 * Without a user, routes store only responses that a CDN would store. With one, they also store
 * personal responses, and serve them only to that user. The first call, and each change of the id,
 * removes what the routes have stored before. Precached files stay.
 *
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `id` is not a string, a number or `null`.
 * Nobody is signed in then.
 * @example
 * ```ts no-run needs a page
 * await setUser('ada'); // after her sign-in
 * await setUser(null); // after her sign-out
 * ```
 */
export async function setUser(id: string | number | null): Promise<void> {
  const isId = typeof id === 'string' || Number.isFinite(id);
  const change = (): Promise<void> =>
    changeUser(isId && id !== '' ? encodeURIComponent(id!) : GUEST);
  lastChange = lastChange?.then(change, change) ?? change();
  await lastChange;
  if (!isId && id !== null) {
    throw wrongType(`the id is ${describe(id)}; pass a string, a number, or null for nobody`);
  }
}

async function changeUser(next: string): Promise<void> {
  const user = await readUser();
  if (user === next) {
    return;
  }
  if (user !== '') {
    // A deletion also works on a full disk.
    await caches.delete(CACHE);
  }
  try {
    for (const found of await navigator.serviceWorker.getRegistrations()) {
      // The active version may ignore the message, or be replaced before it arrives.
      for (const worker of [found.active, found.waiting, found.installing]) {
        worker?.postMessage({ type: FORGET, user });
      }
    }
    await (await caches.open(CACHE)).put('/', new Response(next));
  } catch {
    // Without workers or space, no user is named, so routes store nothing personal.
  }
}
