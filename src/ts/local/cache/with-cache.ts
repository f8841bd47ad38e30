/**
 * Functions and methods with cached results.
 *
 * Concurrent calls with the same key share one run of the function. If it rejects, all of them
 * reject, and nothing is cached; `undefined` is returned and not cached. If the key is deleted or
 * set meanwhile, the callers get the result, but it is not stored, and later calls start a new run.
 */

import { argumentsKey } from './arguments-key.js';
import { insideOf } from './cache-base.js';
import { TTLCache } from './cache.js';
import { describe, wrongType } from '../../base/errors.js';
import { instanceId, Methods, noteWrap } from './instances.js';
import { asOptions } from '../../base/inputs.js';
import type {
  CachedDecorator,
  LoadHow,
  LoadingOptions,
  Method,
  WrapHow,
  WrapOptions,
  Wrapped,
} from './load-types.js';
import { readLoad } from './loads.js';
import { checkFunction, needFunction, readString } from '../../base/options.js';
import { warnOnce } from '../../base/warning.js';
import { isAdded, seesMore } from '../../base/mapped-calls.js';

/** Number of wrapped functions so far, which makes default keys unique. */
let wraps = 0;

/**
 * Returns a function that calls `fn` and caches its results in `cache`.
 *
 * ```ts
 * const user = withCache(users, (id: number) => db.user(id), { ttl: '1m' });
 * await user(7); // asks the database
 * await user(7); // does not
 * await user.invalidate(7);
 * ```
 *
 * Default keys support strings, numbers, bigints, booleans, null, undefined, Dates, URLs, arrays,
 * plain objects, Maps and Sets, also nested. If the function is a method of a class and uses
 * `this`, each instance has its own results, unless `key` is given.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: thrown by the wrapped function for arguments
 * that default keys do not support (functions, symbols, class instances, cycles); give `key`.
 */
export function withCache<A extends unknown[], V, R extends V | undefined>(
  cache: TTLCache<V>,
  fn: (...args: A) => R | PromiseLike<R>,
  how?: WrapHow<A, R>,
): Wrapped<A, R> {
  const options: WrapOptions<A, R> = asOptions(how);
  const { load, prefix, ownArgs, keyOf } = readWrap(cache, fn, options);
  // With `key`, instances share their results.
  const methods = new Methods(options.key === undefined ? fn : '');
  const start = options.key === undefined ? prefix : '';
  const { config, prefix: namespacePrefix } = insideOf(cache);
  async function wrapped(this: unknown, ...given: A): Promise<R> {
    const args = ownArgs(given, wrapped);
    const loader = async (): Promise<V> => fn.apply(this, args) as V;
    const ownKey = keyOf(args);
    if (!methods.has(this, wrapped)) {
      // The cache rejects a key that is not a string.
      const key = start === '' ? ownKey : start + ownKey;
      return cache.getOrSet(key, loader, load as LoadHow<V>) as Promise<R>;
    }
    if (config.extensions.length !== 0) {
      warnOnce(`give ${fn.name || 'a method'} a key, or a restart loses its results`);
    }
    // `invalidate` removes the results of all instances by this tag.
    const tags = [...(load.tags ?? []), namespacePrefix + start + ownKey];
    const key = `${start}@${instanceId(this)}${ownKey}`;
    return cache.getOrSet(key, loader, { ...(load as LoadingOptions<V>), tags }) as Promise<R>;
  }
  noteWrap(fn, wrapped);
  const invalidate = async (...given: A): Promise<boolean> => {
    const ownKey = keyOf(ownArgs(given, invalidate));
    const key = start === '' ? ownKey : start + ownKey;
    const others = methods.usesThis ? cache.invalidateTags(namespacePrefix + key) : 0;
    const [isHeld, count] = await Promise.all([cache.delete(key), others]);
    return isHeld || count !== 0;
  };
  return Object.assign(wrapped, { invalidate });
}

/**
 * A decorator that caches the results of a method. It works as a standard decorator and with
 * TypeScript's `experimentalDecorators`. Each instance has its own results, unless `key` is given.
 *
 * ```ts
 * class Users {
 *   @cached(users, { ttl: '1m' })
 *   async find(id: number) { return db.user(id); }
 * }
 * ```
 */
export function cached<A extends unknown[], V, R extends V | undefined>(
  cache: TTLCache<V>,
  how?: WrapHow<A, R>,
): CachedDecorator<A, V, R> {
  const options: WrapOptions<A, R> = asOptions(how);
  const wrap = <This>(method: Method<This, A, R>, name: string | symbol): Method<This, A, R> => {
    const { load, prefix, ownArgs, keyOf } = readWrap(cache, method, options, name);
    const own: Method<This, A, R> = async function (...given) {
      const args = ownArgs(given, own);
      const ownKey = keyOf(args, this);
      const key = options.key === undefined ? `${prefix}@${instanceId(this)}${ownKey}` : ownKey;
      const loader = async (): Promise<V> => (await method.apply(this, args)) as V;
      return cache.getOrSet(key, loader, load as LoadHow<V>) as Promise<R>;
    };
    // Its prototype is the method, so it has the method's name and the properties that other
    // decorators have set.
    Reflect.deleteProperty(own, 'name');
    Reflect.deleteProperty(own, 'length');
    return Object.setPrototypeOf(own, method) as Method<This, A, R>;
  };
  return (<This>(
    method: Method<This, A, R>,
    context: ClassMethodDecoratorContext | string | symbol,
    descriptor?: TypedPropertyDescriptor<Method<This, A, R>>,
  ) =>
    typeof context === 'object'
      ? wrap(method, context.name)
      : { ...descriptor, value: wrap(descriptor?.value as never, context) }) as CachedDecorator<
    A,
    V,
    R
  >;
}

/**
 * Returns a function that removes the arguments that `ids.map(user)` adds. If `fn` or `key` may use
 * them, they stay, and a warning is logged.
 */
function withoutAdded<A extends unknown[], R>(
  fn: { readonly length: number },
  { key }: WrapOptions<A, R>,
): (args: A, called: unknown) => A {
  const count = Math.max(fn.length, key?.length ?? 0, 1);
  const mayUseMore = seesMore(fn) || (key !== undefined && seesMore(key));
  return (args, called) => {
    const isMore = args.length > count && args.length < 4;
    if (!isMore || !isAdded(args[0], args[1], args[2], called)) {
      return args;
    }
    if (mayUseMore) {
      warnOnce('map gives f an index besides, which counts; write (key) => f(key)');
      return args;
    }
    return args.slice(0, count) as A;
  };
}

/** The checked options of a wrapped function. */
interface Wrap<A extends unknown[], R> {
  readonly load: LoadingOptions<R>;
  /** Prefix of default keys. */
  readonly prefix: string;
  readonly ownArgs: ReturnType<typeof withoutAdded<A, R>>;
  /** Returns the key for arguments. The cache rejects it if it is not a string. */
  keyOf(args: A, self?: unknown): string;
}

/** Checks the options of a wrapped function. `method` is its name if it is a method. */
function readWrap<A extends unknown[], R>(
  cache: object,
  fn: { readonly length: number; readonly name: string },
  options: WrapOptions<A, R>,
  method?: string | symbol,
): Wrap<A, R> {
  if (!(cache instanceof TTLCache)) {
    throw wrongType(`the cache is ${describe(cache)}; give a TTLCache of this package`);
  }
  needFunction(fn, 'the function');
  const { key, keyPrefix, ...load } = options;
  checkFunction(key, 'key');
  readString(keyPrefix === undefined ? '' : keyPrefix, 'keyPrefix');
  // Ids of instances and wrapped functions differ between processes.
  const isStable = key !== undefined || (keyPrefix !== undefined && method === undefined);
  const { callbacks, config, shared } = insideOf(cache);
  if (!isStable && config.extensions.length !== 0) {
    throw wrongType('with persist or channel give key; a function may have a keyPrefix');
  }
  readLoad(config, load);
  if (key !== undefined && keyPrefix) {
    callbacks.watches.addPrefix(shared, keyPrefix);
  }
  return {
    load,
    prefix: keyPrefix ?? `${String(method ?? fn.name)}#${++wraps}`,
    ownArgs: withoutAdded(fn, options),
    keyOf(args, self = options) {
      const ownKey = key === undefined ? argumentsKey(args) : key.apply(self, args);
      return key !== undefined && typeof ownKey === 'string' ? (keyPrefix ?? '') + ownKey : ownKey;
    },
  };
}
