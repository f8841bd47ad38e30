/** The page's part of a change of user. The worker's part is in `users.ts`. */

import { FORGET, GUEST, readUser, REFILL, USER_CACHE } from '../../base/browser-user.js';
import { describe, wrongType } from '../../base/errors.js';
import { USER } from '../storage/precache-list.js';
import { dropCopies, nameIn, PRECACHES } from '../storage/precache-store.js';

/** The last call of `setUser`. Calls take effect in their order, also if nobody awaits them. */
let lastChange: Promise<unknown> | undefined;

/**
 * Tells the service worker who is signed in; pass `null` for nobody. Await it at each start,
 * sign-in and sign-out, before the page requests that user's data. It applies to all tabs of the
 * origin, and lasts until the next call. On a server it does nothing.
 *
 * Before the first call, routes store a response to a request with cookies only if it has `public`
 * and a lifetime, or `s-maxage`. For `null`, they also store files such as images, and responses
 * with `public`, a lifetime or `Last-Modified`; a generated worker always does so for the files of
 * its build. For a user, they also store personal responses, and serve them only to that user. A
 * site without accounts passes a fixed text, such as `'everybody'`.
 *
 * The first call, and each change of the id, removes what routes have stored before, including
 * routes that you have removed. It also removes what other caches of the origin have under
 * the last id as their `partition`. Precached files stay, except for pages that the host refuses to
 * guests: those are fetched again for the next user.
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
    await caches.delete(USER_CACHE);
  }
  try {
    await tellWorkers({ type: FORGET, user });
    await nameUser(next).finally(() => removePagesOfOthers(next));
    // An app may report a sign-out before it ends the session, whose cookies would get the pages.
    if (next !== GUEST || user === '') {
      await tellWorkers({ type: REFILL });
    }
  } catch {
    // Without workers or space, no user is named, so routes store nothing personal.
  }
}

async function nameUser(user: string): Promise<void> {
  await (await caches.open(USER_CACHE)).put('/', new Response(user));
}

async function tellWorkers(message: object): Promise<void> {
  for (const found of await navigator.serviceWorker.getRegistrations()) {
    // The active version may ignore the message, or be replaced before it arrives.
    for (const worker of [found.active, found.waiting, found.installing]) {
      worker?.postMessage(message);
    }
  }
}

/** Removes the precached pages that were fetched with the cookies of anybody but `user`. */
async function removePagesOfOthers(user: string): Promise<void> {
  for (const name of (await caches.keys()).filter((one) => one.startsWith(PRECACHES))) {
    const cache = await caches.open(name);
    for (const key of await cache.keys()) {
      const { origin, pathname, searchParams } = new URL(key.url);
      if ((searchParams.get(USER) ?? user) !== user) {
        await dropCopies(nameIn(name), (url) => url.split('?')[0] === origin + pathname);
        await cache.delete(key, { ignoreVary: true });
      }
    }
  }
}
