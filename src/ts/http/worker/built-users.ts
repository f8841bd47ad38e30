/** What a generated worker does about a change of user, apart from its routes. */

import { FORGET, REFILL } from '../../base/browser-user.js';
import type { ListedFile } from '../storage/precache-list.js';
import { BUILT, type PrecacheStore } from '../storage/precache-store.js';
import { metaOf } from '../storage/record.js';
import { messageOf, type AddListener } from './worker-scope.js';

declare const addEventListener: AddListener;

/** Fetches the pages that `setUser` has removed, and erases what earlier routes have stored. */
export function listenForUsers(store: PrecacheStore, hasRoutes: boolean): void {
  addEventListener('message', (event) => {
    const { type, user } = messageOf(event);
    if (type === REFILL) {
      event.waitUntil(store.refill());
    } else if (type === FORGET && !hasRoutes) {
      event.waitUntil(deleteBuckets(user!));
    }
  });
}

/** Stores a page that the host has just sent, in case it could not at the last change of user. */
export async function refillIfMissing(store: PrecacheStore, page: ListedFile): Promise<void> {
  if (!(await store.match(page))) {
    await store.repair();
  }
}

/**
 * Deletes the buckets of generated workers, and any other that has a response of `user`. A worker
 * without routes lacks the code to remove single responses.
 */
async function deleteBuckets(user: string): Promise<void> {
  const isOfUser = (body: Response): unknown => metaOf(body)?.key.startsWith(`${user}\n`);
  for (const name of (await caches.keys()).filter((one) => /^tidecache\/[^%]/.test(one))) {
    const isOfRoute = name.startsWith(`tidecache/${BUILT}/`);
    if (isOfRoute || (user && (await (await caches.open(name)).matchAll()).some(isOfUser))) {
      indexedDB.deleteDatabase(name);
      await caches.delete(name);
    }
  }
}
