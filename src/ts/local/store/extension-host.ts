/** The interface of a store for extensions. */

import type { ExtensionHost, Path, Row } from '../../base/extension.js';
import { PLAIN } from './extras.js';
import { lifetimeOf } from './lifetime.js';
import { keyOf } from './namespaces.js';
import type { Store } from './store.js';

/** Returns the interface of a store for extensions. */
export function hostOf(store: Store<unknown>): ExtensionHost {
  const { callbacks, slots, table } = store;
  const find = (path: Path): number | undefined => slots.index.find(keyOf(callbacks, path));
  return {
    now: () => table.exactNow(),
    offset: () => table.offset(),
    rows: (paths) =>
      rowsOf(store, paths?.flatMap((path) => find(path) ?? []) ?? table.created.keys()),
    mark: (path) => slots.markOf(find(path)),
    load: (rows) => load(store, rows),
    drop(kind, path) {
      const text = path.length === 1 ? path[0] : callbacks.namespaces?.keyOf(path);
      if (text === undefined) {
        // The cache has no namespaces.
      } else if (kind === 'tag') {
        store.invalidateTags([text]);
      } else if (kind !== 'clear') {
        store.discard(text, 'invalidated');
        callbacks.run();
      } else {
        store.clearNamespace(text);
      }
    },
    tap: (tap) =>
      table.watches.tap((kind, text, isLoaded) => {
        tap(kind, kind === 'tag' ? [text] : callbacks.path(text), isLoaded);
      }),
    follow(listener) {
      table.onChange =
        listener &&
        ((slot, reason) => {
          listener(callbacks.path(slots.keyAt(slot)), table.created[slot]!, reason);
        });
    },
    report(what, cause, path) {
      callbacks.report(what, cause, path && keyOf(callbacks, path));
    },
  };
}

/** Returns the fresh and stale entries in the `wanted` slots. */
function rowsOf<V>({ callbacks, slots, table }: Store<V>, wanted: Iterable<number>): Row<V>[] {
  const now = table.now();
  const rows: Row<V>[] = [];
  for (const slot of wanted) {
    const value = slots.isFree(slot) ? undefined : table.stored(slot);
    if (value !== undefined && slots.deadlineOf(slot) > now) {
      const { slide, whileRevalidate, ifError, tags } = table.extras.of(slot) ?? PLAIN;
      const moments = [table.created[slot]!, table.freshUntil(slot), slots.markOf(slot)!] as const;
      rows.push([
        callbacks.path(slots.keyAt(slot)),
        value,
        ...moments,
        slide,
        whileRevalidate,
        ifError,
        tags,
      ]);
    }
  }
  return rows;
}

/** Stores entries after all of them have passed all checks. Returns how many were not refused. */
function load<V>(store: Store<V>, rows: readonly Row<V>[]): number {
  const now = store.table.exactNow();
  const ready = rows.map(
    ([path, value, created, fresh, , slide, staleWhileRevalidate, staleIfError, tags]) => {
      const own = { sliding: slide !== 0, staleWhileRevalidate, staleIfError, tags };
      const lifetime = { ...lifetimeOf({ ...store.config, ...own }), isRestored: true };
      const prepared = store.prepare(keyOf(store.callbacks, path), value, lifetime);
      return { ...prepared, span: fresh - now, created, slide };
    },
  );
  store.writes.reserve(ready);
  let count = 0;
  for (const prepared of ready) {
    if (store.writes.put(prepared, now)) {
      const slot = store.slots.index.find(prepared.key)!;
      store.table.created[slot] = prepared.created;
      if (prepared.slide !== 0) {
        store.table.extras.of(slot)!.slide = prepared.slide;
      }
      count++;
    }
  }
  store.callbacks.run();
  return count;
}
