/** `tidecache/lru`: the `LRUCache` API of lru-cache, with its methods, options and fields. */
import assert from 'node:assert/strict';

import { CacheError, EvictionPolicy, LRUCache } from 'tidecache/lru';
import type {
  DisposeReason,
  Disposer,
  Fetcher,
  FetcherFetchOptions,
  FetcherOptions,
  FetchOptions,
  GetOptions,
  HasOptions,
  Inserter,
  InsertReason,
  LRUEntry,
  LRUOptions,
  MemoizerOptions,
  Memoizer,
  MemoOptions,
  PeekOptions,
  Perf,
  SetOptions,
  SizeCalculator,
} from 'tidecache/lru';

const perf: Perf & { time: number } = { time: 1_000, now: () => perf.time };
type Context = { tenant: string } | undefined;

// All constructor options
const left: [number, string, DisposeReason][] = [];
const after: DisposeReason[] = [];
const came: [string, InsertReason][] = [];
const dispose: Disposer<string, number> = (value, key, reason) => left.push([value, key, reason]);
const onInsert: Inserter<string, number> = (_value, key, reason) => came.push([key, reason]);
const sizeCalculation: SizeCalculator<string, number> = (value, key) => value + key.length;
const seen: (FetcherOptions<string, number, Context> | MemoizerOptions<string, number, Context>)[] =
  [];
const fetchMethod: Fetcher<string, number, Context> = async (key, stale, options) => {
  seen.push(options);
  assert.equal(options.signal.aborted, false);
  return (stale ?? 0) + key.length;
};
const memoMethod: Memoizer<string, number, Context> = (key, stale, options) => {
  seen.push(options);
  return (stale ?? 0) + key.length * 10;
};
const options: LRUOptions<string, number, Context> = {
  max: 3,
  maxSize: 100,
  maxEntrySize: 50,
  sizeCalculation,
  ttl: 1_000,
  ttlResolution: 0,
  ttlAutopurge: false,
  noUpdateTTL: false,
  noDisposeOnSet: false,
  dispose,
  disposeAfter: (_value, _key, reason) => after.push(reason),
  onInsert,
  fetchMethod,
  memoMethod,
  noDeleteOnFetchRejection: true,
  allowStaleOnFetchRejection: true,
  allowStaleOnFetchAbort: true,
  ignoreFetchAbort: false,
  staleFetchTimeout: 0,
  backgroundFetchSize: 1,
  perf,
  allowStale: false,
  updateAgeOnGet: false,
  noDeleteOnStaleGet: false,
  updateAgeOnHas: false,
  evictionPolicy: EvictionPolicy.LRU,
};
const cache = new LRUCache<string, number, Context>(options);

// Public fields, some of which are writable
assert.deepEqual([cache.max, cache.maxSize, cache.maxEntrySize, cache.ttl], [3, 100, 50, 1_000]);
assert.deepEqual([cache.fetchMethod, cache.memoMethod], [fetchMethod, memoMethod]);
assert.deepEqual([cache.evictionPolicy, cache.perf, cache.onInsert], ['lru', perf, onInsert]);
assert.deepEqual([cache.dispose, cache.disposeAfter], [dispose, options.disposeAfter]);
assert.deepEqual([cache.ttlAutopurge, cache[Symbol.toStringTag]], [false, 'LRUCache']);
cache.ttlResolution = 0;
cache.updateAgeOnGet = cache.updateAgeOnHas = cache.allowStale = false;
cache.noDisposeOnSet = cache.noUpdateTTL = cache.noDeleteOnStaleGet = false;
cache.noDeleteOnFetchRejection = cache.allowStaleOnFetchRejection = true;
cache.allowStaleOnFetchAbort = true;
cache.ignoreFetchAbort = false;
cache.sizeCalculation = sizeCalculation;
cache.staleFetchTimeout = 0;
cache.backgroundFetchSize = 1;

// Reads and writes
const setting: SetOptions<string, number> = { ttl: 500, start: 1_000, size: 5, sizeCalculation };
assert.equal(cache.set('a', 1).set('b', 2).set('c', 3), cache);
const getting: GetOptions = { allowStale: true, updateAgeOnGet: true, noDeleteOnStaleGet: true };
assert.equal(cache.get('a', getting), 1);
cache.set('d', 4, { ...setting, noDisposeOnSet: true, noUpdateTTL: true });
assert.deepEqual([cache.size, cache.calculatedSize], [3, 2 + 4 + 5]);
const having: HasOptions = { updateAgeOnHas: true };
assert.deepEqual([cache.has('a', having), cache.has('b')], [true, false]);
const peeking: PeekOptions = { allowStale: true };
assert.deepEqual([cache.peek('c', peeking), cache.getRemainingTTL('d')], [3, 500]);
const known: LRUEntry<number> | undefined = cache.info('d');
assert.ok(known?.start !== undefined);
assert.deepEqual([known.value, known.ttl, known.size], [4, 500, 5]);

// Iteration, from the most and from the least recently used entry
assert.deepEqual([...cache.keys()], ['d', 'a', 'c']);
assert.deepEqual([...cache.rkeys()], ['c', 'a', 'd']);
assert.deepEqual(
  [[...cache.values()], [...cache.rvalues()]],
  [
    [4, 1, 3],
    [3, 1, 4],
  ],
);
assert.deepEqual([...cache], [...cache.entries()]);
assert.deepEqual([...cache.rentries()].reverse(), [...cache.entries()]);
const visited: string[] = [];
cache.forEach((value, key, self) => visited.push(`${key}${value}${self === cache}`));
cache.rforEach((_value, key) => visited.push(key), cache);
cache.forEach((value) => assert.ok(value), cache);
assert.deepEqual(visited, ['d4true', 'a1true', 'c3true', 'c', 'a', 'd']);
assert.equal(
  cache.find((value) => value < 4, getting),
  1,
);

// Away
const dumped = cache.dump();
assert.deepEqual([cache.delete('d'), cache.delete('x'), cache.pop()], [true, false, 3]);
perf.time += 1_001;
assert.equal(cache.purgeStale(), true);
assert.equal(cache.size, 0);
cache.load(dumped);
assert.equal(cache.size, 3);
cache.clear();
assert.deepEqual(left.slice(0, 4), [
  [2, 'b', 'evict'],
  [4, 'd', 'delete'],
  [3, 'c', 'evict'],
  [1, 'a', 'expire'],
]);
assert.equal(after.length, left.length);
assert.deepEqual(came.slice(0, 2), [
  ['a', 'add'],
  ['b', 'add'],
]);

// Loads
const inner: FetcherFetchOptions<string, number, Context> = {
  noDeleteOnFetchRejection: true,
  allowStaleOnFetchRejection: true,
  ignoreFetchAbort: true,
  allowStaleOnFetchAbort: true,
  staleFetchTimeout: 0,
};
const context: Context = { tenant: 'a' };
const fetching: FetchOptions<string, number, Context> = {
  ...inner,
  context,
  signal: new AbortController().signal,
  forceRefresh: true,
};
assert.deepEqual([await cache.fetch('four', fetching), await cache.fetch('four')], [4, 4]);
assert.equal(await cache.forceFetch('four', fetching), 8);
const memo: MemoOptions<string, number, Context> = { context, forceRefresh: true };
assert.deepEqual([cache.memo('two', memo), cache.memo('two')], [30, 30]);
assert.deepEqual(
  seen.map((one) => one.context),
  [context, context, context],
);
assert.equal(seen[0]?.options.ttl, 1_000);

const plain = new LRUCache<number, string>({ max: 2, evictionPolicy: 'fifo' });
plain.set(1, 'a').set(2, 'b').get(1);
assert.deepEqual([...plain.set(3, 'c').keys()].sort(), [2, 3]);
assert.ok(new CacheError('ERR_CACHE_WASM', 'no module') instanceof Error);
