/** What the handlers for Next.js need of the server that they run in. */

import { nodeBuiltin } from '../base/platform.js';
import { put, type CacheLike } from './cache-like.js';

/** A cache as the handlers use it. */
export interface HandlerCache<V> {
  /** Calls `work` outside of the current request. */
  run<R>(work: () => R): R;
  get(key: string): Promise<V | undefined>;
  /** Stores a value for as long as the cache allows. So no entry outlives a later one. */
  keep(key: string, value: V): Promise<boolean>;
  delete(key: string): Promise<boolean>;
}

/**
 * Returns a cache whose calls run in the asynchronous context of this call. With `cacheComponents`
 * Next gives up prerendering a page in whose context `Date.now` is called, as every cache does.
 */
export function outside<V>(cache: CacheLike<V>): HandlerCache<V> {
  type Run = HandlerCache<V>['run'];
  const { AsyncLocalStorage } = globalThis as { AsyncLocalStorage?: { snapshot?(): Run } };
  const run: Run = AsyncLocalStorage?.snapshot?.() ?? ((work) => work());
  return {
    run,
    get: (key) => run(() => cache.get(key)),
    keep: (key, value) => run(() => put(cache, key, value)),
    delete: (key) => run(() => cache.delete(key)),
  };
}

/** The part of Next's own cache handler that is used here. */
export interface BuiltPages {
  get(key: string, context: object): Promise<{ lastModified: number; value: unknown } | null>;
  set(key: string, value: unknown, context: object): Promise<void>;
  revalidateTag(tags: readonly string[], durations?: object): Promise<void>;
}

/** What Next passes to the constructor of a handler. */
interface HandlerOptions {
  dev?: boolean;
  serverDistDir?: string;
  fs?: { existsSync(path: string): boolean };
}

type Files = new (options: unknown) => BuiltPages;

/** Next's own handler; `null` if it cannot be loaded. */
let Files: Files | null | undefined;

/** The prerendered pages that this process has rendered again. */
const replaced = new Set<string>();

/**
 * Returns Next's own handler, restricted to the pages that the build has prerendered; `undefined`
 * where there are no files. A page that was rendered again is no longer read from its files. They
 * are replaced, so that a restart does not bring the old page back.
 */
export function builtPages(options: unknown): BuiltPages | undefined {
  const { dev, fs, serverDistDir: folder } = (options ?? {}) as HandlerOptions;
  if (dev === true || fs === undefined || folder === undefined) {
    return undefined;
  }
  Files = Files === undefined ? loadFiles(folder) : Files;
  if (Files === null) {
    return undefined;
  }
  const files = new Files(options);
  const isBuilt = (key: string): boolean => {
    // Newer versions put the route of a page before its path. Other keys are hashes.
    const path = key.replace(/^\/route-cache\/.*?\/\$(?=\/)/, '');
    const names = [`app${path}.html`, `app${path}.body`, `pages${path}.html`];
    return path.startsWith('/') && names.some((name) => fs.existsSync(`${folder}/${name}`));
  };
  return {
    get: async (key, context) =>
      !replaced.has(folder + key) && isBuilt(key) ? files.get(key, context) : null,
    async set(key, value, context) {
      if (isBuilt(key)) {
        replaced.add(folder + key);
        // The folder may be read-only.
        await files.set(key, value, context).catch(() => undefined);
      }
    },
    revalidateTag: (tags, durations) => files.revalidateTag(tags, durations),
  };
}

/** Loads the handler of the Next that has built `folder`, which knows the layout of the files. */
function loadFiles(folder: string): Files | null {
  const builtin = nodeBuiltin('module') as
    { createRequire(from: string): (name: string) => { default: Files } } | undefined;
  try {
    const load = builtin!.createRequire(`${folder}/`);
    return load('next/dist/server/lib/incremental-cache/file-system-cache.js').default;
  } catch {
    // Pages are rendered at their first request.
    return null;
  }
}
