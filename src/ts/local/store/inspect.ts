/** What `console.log` shows of a cache in Node, Deno and Bun. */

import type { Namespaces } from './namespaces.js';

/** The part of a store that is shown. */
interface Store<V> {
  readonly table: { readonly closed: boolean };
  readonly callbacks: { readonly namespaces?: Namespaces | undefined };
  entriesOf(prefix: string): Iterable<[string, V]>;
}

/** The method that these runtimes call. */
export const INSPECT = /* @__PURE__ */ Symbol.for('nodejs.util.inspect.custom');

/** Its arguments. */
export type Inspection = [
  depth: number | null,
  options: object,
  inspect: (shown: unknown, options: object) => string,
];

/** How many entries are shown: as many as Node shows of a Map. */
const SHOWN_MAX = 100;
/** The caches that are being shown, to detect cycles. */
const shown = new Set<unknown>();

/** Returns the text for `cache`, which is the namespace of `store` with `prefix`, or all of it. */
export function show<V>(
  cache: { readonly size: number },
  store: Store<V> | undefined,
  prefix: string,
  [depth, options, inspect]: Inspection,
): string {
  const title = `${cache.constructor.name}(${cache.size})`;
  // A value may refer to the cache that holds it.
  if (shown.has(cache) || (depth !== null && depth < 0)) {
    return `[${title}]`;
  }
  shown.add(cache);
  try {
    const entries = store?.table.closed === false ? firstEntries(store, prefix) : new Map();
    return `${title} ${inspect(entries, { ...options, depth })}`;
  } finally {
    shown.delete(cache);
  }
}

/** Returns its own entries, then its namespaces' entries, with their keys as events have them. */
function firstEntries<V>(store: Store<V>, prefix: string): Map<unknown, V> {
  const { namespaces } = store.callbacks;
  const namesOf = (of: string): string[] => namespaces?.path(of).slice(0, -1) ?? [];
  const own = namesOf(prefix);
  const entries = new Map<unknown, V>();
  for (const one of new Set([prefix, ...(namespaces?.all() ?? []).map((it) => it.prefix)])) {
    const names = namesOf(one);
    const isInside = own.every((name, at) => name === names[at]);
    for (const [key, value] of isInside ? store.entriesOf(one) : []) {
      const path = [...names.slice(own.length), key];
      // A key with a colon can look like a key in a namespace.
      if (
        entries.set(entries.has(path.join(':')) ? path : path.join(':'), value).size === SHOWN_MAX
      ) {
        return entries;
      }
    }
  }
  return entries;
}
