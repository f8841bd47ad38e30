/**
 * Type tests of loads and reads whose result type is not just the cache's value type, of TTLs, and
 * of subclasses that override these methods. tests/package/types.mjs checks this file. It is never
 * run.
 */
import { TTLCache, withCache } from 'tidecache';
import type { Duration, Key, Loader, LoadOptions, SetOptions, Status } from 'tidecache';

interface User {
  readonly name: string;
}

declare const db: { user(id: number): Promise<User> };

export function loadersSayWhatTheyFind(
  users: TTLCache<User>,
  counts: TTLCache<number>,
  any: TTLCache<any>,
): void {
  const find = async (id: string): Promise<User | undefined> =>
    id === '' ? undefined : { name: id };
  is<Promise<User | undefined>>()(users.getOrSet('ada', () => find('ada')));
  is<Promise<User | undefined>>()(
    users.getOrSet('ada', async ({ key, stale }) => (await find(key)) ?? stale?.value, {
      ttl: '5m',
      shouldCache: (user) => user.name !== '',
    }),
  );
  is<Promise<{ value: User | undefined; status: Status }>>()(
    users.getOrSetEntry('ada', () => find('')),
  );
  const cache = new TTLCache({ maxSize: 10 });
  is<Promise<{ name: string }>>()(cache.getOrSet('ada', async () => ({ name: 'Ada' })));
  is<Promise<User | undefined>>()(cache.getOrSet('ada', ({ key }) => find(key), '5m'));
  is<Promise<{ value: User; status: Status }>>()(cache.getOrSetEntry('ada', () => db.user(7)));
  is<Promise<User>>()(cache.getOrSet<User>('ada', async () => JSON.parse('{}')));
  is<Promise<User | undefined>>()(cache.get<User>('ada'));
  is<Promise<number>>()(counts.getOrSet('one', () => 1, { cacheErrors: false }));
  is<Promise<number>>()(counts.getOrSet('one', async () => 1));
  is<Promise<any>>()(any.getOrSet('one', async () => 1));
  is<ReturnType<typeof users.getOrSet>>()(Promise.resolve({ name: 'Ada' } as User));
  const wide: TTLCache = users;
  void wide;
  // @ts-expect-error null is neither a User nor undefined
  void users.getOrSet('ada', () => null);
  // @ts-expect-error the type argument does not match the cache's value type
  void users.get<number>('ada');
}

export async function loadInGeneral<T>(cache: TTLCache<T>, load: () => Promise<T>): Promise<T> {
  return cache.getOrSet('a', load);
}

/** Subclasses that were written before these methods had more overloads must still compile. */
export class Logged<V> extends TTLCache<V> {
  override get(key: Key): Promise<V | undefined>;
  override get<D>(key: Key, defaultValue: D): Promise<V | D>;
  override async get<D>(key: Key, defaultValue?: D): Promise<V | D | undefined> {
    return super.get(key, defaultValue);
  }

  override async getOrSet(key: Key, loader: Loader<V>, options: LoadOptions<V> = {}): Promise<V> {
    return super.getOrSet(key, loader, options);
  }
}

export class Counts extends TTLCache<number> {
  override async get(key: Key): Promise<number | undefined> {
    return super.get(key);
  }

  override async set(key: Key, value: number, ttl?: Duration | SetOptions): Promise<boolean> {
    return super.set(key, value, ttl);
  }
}

export async function lifeComesInManyForms(users: TTLCache<User>, token: { exp: number }) {
  const end = new Date(token.exp * 1000);
  await users.set('ada', { name: 'Ada' }, end);
  await users.touch('ada', end);
  await users.touch('ada', { ttl: '5m' });
  await users.getOrSet('ada', () => db.user(7), end);
  withCache(users, (id: number) => db.user(id), '5m');
  const ask = withCache(new TTLCache(), async () => ({ expires_in: 60 }), {
    ttl: (given) => given.expires_in * 1000,
  });
  is<Promise<{ expires_in: number }>>()(ask());
  // @ts-expect-error a ttl function must return a duration
  withCache(users, (id: number) => db.user(id), { ttl: () => true });
}
