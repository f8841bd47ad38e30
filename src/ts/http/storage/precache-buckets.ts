/**
 * Reads and removes files that lie in the buckets named `precache`, where pages and the workers of
 * earlier releases store them. It needs no database: the name of a body begins with a hash of its
 * key, and its record is in a header field, unless the response was redirected.
 */

import { headPairs } from '../rules/blocks.js';
import { isPage } from './digest.js';
import { folderOf } from './precache-list.js';
import { hashOfKey, keyOf, metaOf, urlOf } from './record.js';

const BUCKET = /^tidecache\/[^/]+\/precache$/;

/** Resolves with a function that reads the file with a key. */
export async function bucketReader(): Promise<(key: string) => Promise<Response | undefined>> {
  const bodies = new Map<string | undefined, [Cache, Request]>();
  for (const name of (await caches.keys()).filter((one) => BUCKET.test(one))) {
    const cache = await caches.open(name);
    for (const request of await cache.keys()) {
      bodies.set(/(\w+)-[^/]*$/.exec(request.url)?.[1], [cache, request]);
    }
  }
  return async (key) => {
    const [cache, request] = bodies.get(hashOfKey(keyOf('', key))) ?? [];
    const body = await cache?.match(request!);
    const record = body && metaOf(body);
    if (record === undefined) {
      return body;
    }
    const head = { statusText: record.statusText, headers: headPairs(record.headers) };
    return urlOf(record.key) === key ? new Response(body!.body, head) : undefined;
  };
}

/**
 * Removes the files of one application from a cache, if that is a bucket, and resolves with their
 * keys. Buckets do not say whose a file is. It is the application's if it lies in one of its
 * `folders`, or below its `scope` in a bucket that has a file there; but not in a folder with a
 * page and scripts of its own, which is another application.
 */
export async function emptyBucket(
  name: string,
  scope: string,
  folders: ReadonlySet<string>,
): Promise<string[]> {
  if (!BUCKET.test(name)) {
    return [];
  }
  const cache = await caches.open(name);
  const requests = await cache.keys();
  const bodies = await Promise.all(requests.map((request) => cache.match(request)));
  const keys = bodies.map((body) => metaOf(body!)?.key.slice(1) ?? (body?.url || scope));
  const isNear = (key: string): boolean => folders.has(folderOf(key));
  const hasScripts = (folder: string): boolean =>
    keys.some((key) => key.startsWith(folder) && /\.js/.test(key));
  const pages = keys.filter((key) => isPage(key) && !isNear(key) && key.startsWith(scope));
  const others = keys.some(isNear) ? pages.map(folderOf).filter(hasScripts) : [scope];
  const isOwn = (key: string): boolean =>
    isNear(key) || (key.startsWith(scope) && !others.some((one) => key.startsWith(one)));
  const own = keys.filter(isOwn);
  if (own.length > 0 || keys.length === 0) {
    // An earlier release believes its records. Without them it looks which bodies are there, and
    // fails at one that has no record.
    indexedDB.deleteDatabase(name);
    const meant = requests.filter((_, at) => isOwn(keys[at]!) || !metaOf(bodies[at]!));
    await Promise.all(meant.map((request) => cache.delete(request)));
    await (meant.length === keys.length && caches.delete(name));
  }
  return own;
}
