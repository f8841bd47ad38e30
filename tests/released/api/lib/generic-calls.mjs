/** Calls of the package's generic functions, in each way in which programs pass options. */
import { longer } from '../../../lib/random.mjs';

/** The names that the calls use. A release may lack some, and then those calls do not compile. */
export const PRELUDE = `
import * as local from 'tidecache';
import * as cluster from 'tidecache/cluster';
type User = { name: string };
declare function loadUser(id: string): Promise<User>;
declare function findUser(id: string): Promise<User | undefined>;
declare function readUser(id: string): User;
declare function getJson<T>(url: string): Promise<T>;
declare function getRow<T extends object = any>(): Promise<T>;
declare function loadUsers(): Promise<Map<string, User>>;
/** Returns a value of a type, which the compiler treats like a variable of that type. */
declare function typed<T>(): T;
`;

const CACHES = [
  ['local', 'local.TTLCache'],
  ['local', 'local.TTLCache<User>'],
  ['cluster', 'cluster.DistributedCache'],
  ['cluster', 'cluster.DistributedCache<User>'],
  ...longer([], [['local', 'local.CommonCache<User>']]),
];

const LOADERS = ['loadUser', 'findUser', 'getJson', ...longer([], ['readUser'])];

const INLINE = [
  'undefined',
  "'5m'",
  "{ ttl: '5m', tags: ['users'] }",
  '{ ttl: (user: User) => user.name.length }',
  '{ shouldCache: (user) => user !== null }',
];

const WRAP_OPTIONS = [
  ...INLINE,
  '{ key: (id: string) => id }',
  '{ tags: (id: string) => [id] }',
  'typed<local.SetOptions>()',
  'typed<local.LoadOptions<unknown>>()',
  'typed<local.LoadOptions<User>>()',
  'typed<local.WrapOptions<[string]>>()',
  'typed<local.WrapOptions<[string], User>>()',
  'typed<local.WrapOptions<[string]> | local.Duration>()',
  'typed<Partial<local.WrapOptions<[string]>>>()',
  'typed<local.WrappingOptions<[string], unknown>>()',
  'typed<local.WrappingOptions<[string], User>>()',
  "{ ...typed<local.WrapOptions<[string]>>(), ttl: '1m' }",
];

function* wrappingCalls(cache) {
  for (const options of WRAP_OPTIONS) {
    for (const loader of LOADERS) yield `local.withCache(${cache}, ${loader}, ${options})`;
    const method = 'load(id: string) { return loadUser(id); }';
    yield `new (class { @local.cached(${cache}, ${options}) ${method} })().load('7')`;
  }
  for (const type of ['WrapOptions<A>', 'WrapOptions<A, R>', 'WrappingOptions<A, R>']) {
    const parameters = `load: (...args: A) => Promise<R>, options?: local.${type}`;
    const body = `local.withCache(${cache}, load, options)`;
    yield `(<A extends unknown[], R extends User>(${parameters}) => ${body})(loadUser)`;
  }
}

function* loadingCalls(cache, entry) {
  const variables = ['unknown', 'User'].map((value) => `typed<${entry}.LoadOptions<${value}>>()`);
  for (const options of [...INLINE, ...variables]) {
    for (const loader of LOADERS) {
      yield `${cache}.getOrSet('7', () => ${loader}('7'), ${options})`;
      yield `(await ${cache}.getOrSetEntry('7', () => ${loader}('7'), ${options})).value`;
    }
    yield `${cache}.getOrSetMany(['7'], loadUsers, ${options})`;
  }
  for (const value of ['unknown', 'R']) {
    const parameters = `value: R, options?: ${entry}.LoadOptions<${value}>`;
    const through = (body) => `(async <R extends User>(${parameters}) => ${body})(typed<User>())`;
    yield through(`${cache}.getOrSet('7', () => value, options)`);
    yield through(`(await ${cache}.getOrSetEntry('7', () => value, options)).value`);
    yield through(`${cache}.getOrSetMany(['7'], () => new Map([['7', value]]), options)`);
  }
}

function* otherCalls(cache, entry) {
  const name = entry === 'local' ? 'local.TTLCache' : 'cluster.DistributedCache';
  for (const type of [name, `${name}<any>`, `${name}<V>`, 'local.CommonCache<V>']) {
    yield `(<V,>(cache: ${type}) => cache.get('7'))(${cache})`;
  }
  yield `${cache}.get('7', null)`;
  yield `${cache}.get<User>('7')`;
  yield `${cache}.getMany(['7'], 0)`;
  yield `${cache}.get('7', null, typed<cluster.ReadOptions>())`;
  const defaults = entry === 'local' ? 'local.SetOptions' : 'cluster.NamespaceOptions';
  for (const options of ["{ ttl: '5m' }", `typed<${defaults}>()`]) {
    yield `${cache}.namespace('users', ${options}).get('7')`;
    yield `(<V extends User>() => ${cache}.namespace<V>('users', ${options}))().get('7')`;
  }
  for (const options of ['{ retries: 1 }', 'typed<local.TransactionOptions>()']) {
    yield `${cache}.transaction((tx) => tx.get('7'), ${options})`;
    yield `(<R,>(work: () => Promise<R>) => ${cache}.transaction(work, ${options}))(loadUsers)`;
  }
}

function* constructorCalls() {
  const classes = [
    ['local.TTLCache', 'local.CacheOptions', '{ weigh: (user: User) => user.name.length }'],
    ['cluster.DistributedCache', 'cluster.DistributedOptions', "{ nodes: ['ws://a'] }"],
  ];
  for (const [name, type, inline] of classes) {
    yield `new ${name}(${inline}).get('7')`;
    yield `new ${name}(typed<${type}<User>>()).get('7')`;
    yield `(<V,>(options: ${type}<V>) => new ${name}(options))(typed<${type}<User>>()).get('7')`;
  }
}

/** Loaders whose result type comes from a cache of a wide type. */
const WIDE_CALLS = [
  "typed<local.TTLCache<User | null>>().getOrSet('7', () => getRow())",
  "typed<local.TTLCache<object>>().getOrSet('7', () => new Promise((ok) => ok(findUser('7'))))",
];

/** The expressions, each of one line. */
export const CALLS = [
  ...CACHES.flatMap(([entry, type]) =>
    [wrappingCalls, loadingCalls, otherCalls].flatMap((of) => [...of(`typed<${type}>()`, entry)]),
  ),
  ...constructorCalls(),
  ...WIDE_CALLS,
];
