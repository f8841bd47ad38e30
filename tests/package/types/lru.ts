/** Type tests of `LRUCache`, with code as users of lru-cache write it. */
import { LRUCache, type Fetcher, type LRUEntry, type LRUOptions } from 'tidecache/lru';
import type { GetOptions, HasOptions, PeekOptions, SetOptions } from 'tidecache/lru';

interface User {
  name: string;
}
const key = { id: 1 };
const byObject = new LRUCache<object, User>({ max: 10, ttl: 1_000, evictionPolicy: 'adaptive' });
export const user: User | undefined = byObject.set(key, { name: 'Ada' }).get(key);
export const pairs: [object, User][] = [...byObject];
export const dumped: [object, LRUEntry<User>][] = byObject.dump();
byObject.load(dumped);

const load: Fetcher<string, User, { tenant: string }> = async (name, stale, { context, signal }) =>
  signal.aborted ? stale : { name: name + context.tenant };
const options: LRUOptions<string, User, { tenant: string }> = {
  maxSize: 100,
  sizeCalculation: ({ name }, held) => name.length + held.length,
  fetchMethod: load,
  dispose: (value, held, reason) => void [value.name, held.length, reason === 'evict'],
};
const loading = new LRUCache(options);
export const fetched: Promise<User | undefined> = loading.fetch('a', { context: { tenant: 'b' } });
export const memoized: number = new LRUCache({
  max: 1,
  memoMethod: (text: string) => text.length,
}).memo('a');

// @ts-expect-error: the keys are strings
loading.get(1);
// @ts-expect-error: there is no such policy
export const wrong = new LRUCache({ max: 1, evictionPolicy: 'mru' });

// One object can hold the options of several methods.
interface Shared extends GetOptions, HasOptions, PeekOptions, SetOptions<string, User> {}
export const reading = (shared: Shared): GetOptions & HasOptions & PeekOptions => shared;

// The types of lru-cache's namespace
type Tenant = { tenant: string };
const status: LRUCache.Status<string, User, Tenant> = {};
const limits: LRUCache.Options<string, User, Tenant> = { max: 5, ttl: 5, fetchMethod: load };
const copy = new LRUCache(new LRUCache(limits));
const getting: LRUCache.GetOptions<string, User, Tenant> = { allowStale: true, status };
const setting: LRUCache.SetOptions<string, User, Tenant> = { ttl: 1, status };
const having: LRUCache.HasOptions<string, User, Tenant> = { status };
const peeking: LRUCache.PeekOptions<string, User, Tenant> = { status };
const context = { tenant: 'a' };
const fetching: LRUCache.FetchOptionsWithContext<string, User, Tenant> = { context, status };
copy.set('a', { name: 'Ada' }, setting).get('a', getting);
void [copy.has('a', having), copy.peek('a', peeking), copy.fetch('a', fetching)];
copy.ttlAutopurge = true;
export const hit: boolean = status.get === 'hit' && status.cache === copy;
export const entry: LRUCache.Entry<User> | undefined = copy.info('a');
export interface Own extends LRUCache.OptionsMaxLimit<string, User, unknown> {
  numbers: [LRUCache.Count, LRUCache.Milliseconds, LRUCache.Size];
  reasons: [LRUCache.DisposeReason, LRUCache.InsertReason];
  callbacks: [LRUCache.Disposer<1, 2>, LRUCache.Inserter<1, 2>, LRUCache.SizeCalculator<1, 2>];
  fetcher: [LRUCache.Fetcher<1, 2>, LRUCache.FetcherOptions<1, 2>];
  fetch: [LRUCache.FetchOptions<1, 2, 3>, LRUCache.FetchOptionsNoContext<1, 2>];
  inner: [LRUCache.FetcherFetchOptions<1, 2>, LRUCache.MemoizerMemoOptions<1, 2>];
  memoizer: [LRUCache.Memoizer<1, 2>, LRUCache.MemoizerOptions<1, 2>, LRUCache.MemoOptions<1, 2>];
  memo: [LRUCache.MemoOptionsNoContext<1, 2>, LRUCache.MemoOptionsWithContext<1, 2, 3>];
  limits: [LRUCache.OptionsSizeLimit<1, 2, 3>, LRUCache.OptionsTTLLimit<1, 2, 3>];
  base: LRUCache.OptionsBase<1, 2, 3>;
}
// @ts-expect-error: a cache needs a limit
export const unlimited: LRUCache.Options<string, User, unknown> = { allowStale: true };
