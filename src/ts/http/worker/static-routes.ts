/** The rules by which a browser handles requests without starting a generated worker. */

import { folderOf, isPage, type PrecacheList } from '../storage/precache-list.js';
import { DOUBT } from '../storage/precache-store.js';

/** The method of a route's requests, and how their paths or URLs begin. */
export type RoutePrefix = readonly [method: string, start: string];

/** Most names beside the worker that get a pattern each. Every page compiles the patterns. */
const NAMES_MAX = 50;
/** Chromium takes 255 rules: four for each folder, and the network rule. */
const FOLDERS_MAX = 63;

/**
 * Resolves with rules that serve the folders in which every file has a hash in its name; with none
 * if a file was redirected or is doubtful. Missing files come from the network.
 */
export async function cacheRules(list: PrecacheList, cacheName: string): Promise<object[]> {
  const folders = new Map<string, boolean>();
  for (const { url, revision } of list.all()) {
    // A name that can be escaped in two ways needs the worker.
    const isRoutable = !revision && /^[\w.:/-]+$/.test(url);
    folders.set(folderOf(url), isRoutable && folders.get(folderOf(url)) !== false);
  }
  const needsWorker = (await (await caches.open(cacheName)).matchAll()).some(
    ({ url, redirected, headers }) => (redirected && !isPage(url)) || headers.has(DOUBT),
  );
  const routable = [...folders].filter(([, isRoutable]) => isRoutable && !needsWorker);
  return routable.slice(0, FOLDERS_MAX).flatMap(([folder]) =>
    ['script', 'style', 'font', 'image'].map((requestDestination) => ({
      condition: {
        urlPattern: { baseURL: folder, pathname: ':name', search: '' },
        requestDestination,
      },
      source: { cacheName },
    })),
  );
}

/**
 * Returns the rule that sends other requests to the network. Its exceptions have to cover all that
 * the routes and `list.findSimilar` accept; to cover more only costs a start of the worker.
 */
export function networkRule(list: PrecacheList, prefixes: readonly RoutePrefix[]): object {
  const base = folderOf(location.href);
  const patternOf = (start: string, rest: string, requestMethod = 'GET'): object => {
    const { origin, pathname } = new URL(start, base);
    const fixed = pathname.replace(/[:*+?(){}]/g, '\\$&');
    return { urlPattern: { baseURL: origin, pathname: fixed + rest, search: '*' }, requestMethod };
  };
  const names = new Set<string>();
  const origins = new Set<string>();
  for (const { url } of list.all()) {
    if (url.startsWith(base)) {
      // A folder with its slash, or a file up to its extension.
      names.add(base + /^[^/]*\/|^[^.]*/.exec(url.slice(base.length))![0]);
    } else {
      origins.add(new URL(url).origin);
    }
  }
  const or = [
    { requestMode: 'navigate' },
    // Some builds of WebKit compare patterns as plain text. This leaves all to the worker there.
    { not: { urlPattern: { protocol: 'http*' } } },
    // Any character of a file's path may be escaped.
    patternOf('/', '*%*'),
    patternOf(base.slice(0, -1), names.size > NAMES_MAX ? '*' : '{/}?'),
    ...[...(names.size > NAMES_MAX ? [] : names)].map((name) =>
      name.endsWith('/') ? patternOf(name.slice(0, -1), '{/*}?') : patternOf(name, '{.*}?'),
    ),
    ...[...origins].map((origin) => patternOf(origin, '*')),
    ...prefixes.map(([method, start]) => patternOf(start, '*', method)),
  ];
  return { condition: { not: { or } }, source: 'network' };
}
