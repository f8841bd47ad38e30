// A React hook without a loader, for a cache that other code fills. It re-renders when the key
// changes, and keeps a stale value until its entry is replaced or removed. It returns `undefined`
// on a server, during hydration, and until `persist` has loaded. Unmount your components before
// you close the cache.
import { useMemo, useSyncExternalStore } from 'react';

export function useCached(cache, key) {
  const [subscribe, read] = useMemo(() => {
    let last; // React needs the same object until the entry changes, also with `clone`.
    const read = () => {
      try {
        const entry = cache.sync.getEntry(key, { allowStale: true });
        if (entry?.version !== last?.version) last = entry;
      } catch (error) {
        if (error.code !== 'ERR_CACHE_UNSUPPORTED') throw error; // else it has not loaded yet
      }
      return last?.value;
    };
    const subscribe = (changed) => {
      // `subscribe` reports only fresh values, and a stale one may be removed, too.
      const removed = (event) => event.key === key && changed();
      const ends = [cache.subscribe(key, changed), cache.on('remove', removed)];
      cache.start().then(changed, console.error);
      return () => ends.forEach((end) => end());
    };
    return [subscribe, read];
  }, [cache, key]);
  return useSyncExternalStore(subscribe, read, () => undefined);
}
