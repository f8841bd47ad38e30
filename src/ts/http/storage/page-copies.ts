/**
 * Copies of the precached pages under their own URLs, where `caches.match('/offline.html')` finds
 * them. The cache itself never reads them. `name` is that of the cache, escaped.
 */

import type { ListedFile } from './precache-list.js';
import { OURS } from './record.js';

/** Copies the pages that have no copy, or have changed. */
export async function copyPages(
  name: string,
  pages: readonly ListedFile[],
  isChanged: (url: string) => boolean,
  read: (page: ListedFile) => Promise<Response | undefined>,
): Promise<void> {
  const copies = pages.length > 0 ? await caches.open(OURS + name) : undefined;
  const held = new Set((await copies?.keys())?.map(({ url }) => url));
  for (const file of pages.filter(({ url }) => isChanged(url) || !held.has(url))) {
    const page = await read(file);
    if (page?.headers.get('content-type')?.includes('html')) {
      const copy = new Response(await page.blob(), page);
      copy.headers.delete('vary');
      await copies!.put(file.url, copy);
    }
  }
}

/** Removes the copies whose URLs `isMeant` accepts. */
export async function dropCopies(name: string, isMeant: (url: string) => boolean): Promise<void> {
  if (await caches.has(OURS + name).catch(() => false)) {
    const copies = await caches.open(OURS + name);
    const meant = (await copies.keys()).filter(({ url }) => isMeant(url));
    await Promise.all(meant.map((request) => copies.delete(request)));
  }
}
