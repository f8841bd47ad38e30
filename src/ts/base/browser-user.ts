/** The user whom a page has named. Pages and the service worker read it from Cache Storage. */

/** The cache that has the user's id at `/`. */
export const USER_CACHE = 'tidecache/%user';
/** The `type` of the message with which a page asks the worker to remove a user's responses. */
export const FORGET = 'tidecache/forget';
/** The `type` of the message with which a page asks the worker to precache the new user's pages. */
export const REFILL = 'tidecache/refill';
/**
 * What `setUser(null)` stores; no encoded id equals it. It keeps a guest's responses apart from
 * those that were stored before any call, which may be anybody's.
 */
export const GUEST = '%';

/** Resolves with the id of the user, as a part of a URL; `''` before the first `setUser`. */
export async function readUser(): Promise<string> {
  try {
    const stored = await caches.match('/', { cacheName: USER_CACHE });
    return (await stored?.text()) ?? '';
  } catch {
    // The browser has no Cache Storage, or blocks it.
    return '';
  }
}
