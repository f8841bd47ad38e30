/** A worker that replays a trace at several sizes, with every policy and Belady's algorithm. */

import { TTLCache, type EvictionPolicy } from 'tidecache';

import { beladyHits, nextUses } from './belady';

/** The job that the panel sends to the worker. */
export interface ReplayJob {
  readonly ids: Uint32Array<ArrayBuffer>;
  readonly keys: number;
  readonly sizes: readonly number[];
  readonly policies: readonly EvictionPolicy[];
}

/** The result that the worker posts for each combination of policy and size. */
export interface ReplayCell {
  /** The name of a policy, or `opt` for Belady's algorithm. */
  readonly policy: string;
  readonly size: number;
  readonly misses: number;
}

function replay(
  names: readonly string[],
  ids: Uint32Array,
  size: number,
  policy: EvictionPolicy,
): number {
  const cache = new TTLCache<number>({
    maxSize: size,
    evictionPolicy: policy,
    defaultTtl: Infinity,
    cleanupInterval: false,
  });
  const { sync } = cache;
  for (const id of ids) {
    const key = names[id]!;
    if (sync.get(key) === undefined) {
      sync.set(key, id);
    }
  }
  const { misses } = cache.getStats();
  void cache.close();
  return misses;
}

addEventListener('message', ({ data }: MessageEvent<ReplayJob>) => {
  const { ids, keys, sizes, policies } = data;
  const say = (cell: ReplayCell): void => {
    postMessage(cell);
  };
  const names = Array.from({ length: keys }, (_, id) => `key/${id}`);
  const next = nextUses(ids, keys);
  for (const size of sizes) {
    say({ policy: 'opt', size, misses: ids.length - beladyHits(ids, next, keys, size) });
    for (const policy of policies) {
      say({ policy, size, misses: replay(names, ids, size, policy) });
    }
  }
});
