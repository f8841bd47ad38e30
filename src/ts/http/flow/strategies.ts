/** The public classes of the strategies. */

import { className, describe, wrongType } from '../../base/errors.js';
import type { StrategyOptions } from '../rules/types.js';
import {
  readStrategy,
  type HttpSemanticsOptions,
  type StrategyConfig,
} from '../storage/options.js';
import {
  cacheFirst,
  cacheOnly,
  networkFirst,
  networkOnly,
  staleWhileRevalidate,
  type Flow,
} from './flows.js';
import { httpSemantics } from './semantics.js';

/**
 * The names as a type of their own. If published types referred to `FLOWS`, they would include all
 * internals.
 */
type StrategyName =
  | 'CacheFirst'
  | 'CacheOnly'
  | 'HttpSemantics'
  | 'NetworkFirst'
  | 'NetworkOnly'
  | 'StaleWhileRevalidate';

const FLOWS: Readonly<Record<StrategyName, Flow>> = {
  CacheFirst: cacheFirst,
  CacheOnly: cacheOnly,
  HttpSemantics: httpSemantics,
  NetworkFirst: networkFirst,
  NetworkOnly: networkOnly,
  StaleWhileRevalidate: staleWhileRevalidate,
};

const plans = new WeakMap<object, { readonly config: StrategyConfig; readonly flow: Flow }>();

/**
 * Returns the checked options of a strategy, and the function that answers for it.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: it is no strategy.
 */
export function planOf(strategy: object): { config: StrategyConfig; flow: Flow } {
  const plan = plans.get(strategy);
  if (plan === undefined) {
    throw wrongType(
      `the strategy is ${describe(strategy)}; pass one, such as new CacheFirst(), ` +
        'from the same import and copy of tidecache as the cache',
    );
  }
  return plan;
}

/** Base class of the strategies, which determine how the requests of a route are answered. */
export abstract class Strategy {
  /** Name of the cache for its responses. */
  readonly cacheName: string;

  protected constructor(name: StrategyName, options: HttpSemanticsOptions) {
    const config = readStrategy(name, options);
    this.cacheName = config.cacheName;
    plans.set(this, { config, flow: FLOWS[name] });
  }
}

/**
 * Serves the stored response, even if stale, else asks the network. For files that never change.
 */
export class CacheFirst extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('CacheFirst', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(CacheFirst, 'CacheFirst');
}

/** Serves the stored response, even if stale, else answers 504. */
export class CacheOnly extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('CacheOnly', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(CacheOnly, 'CacheOnly');
}

/**
 * Follows the headers of the responses, by RFC 9111. The default strategy. A 404 or 410 removes a
 * stale response, except in a shared cache if it is `private` or its request has `Authorization`.
 * On a server without `shared`, a 401 or 403 removes the stale response of that caller, as it does
 * under any strategy. With `shared` and in `responseCache`, it stays, because these statuses may
 * concern only one client. A 429 leaves it in the cache, and so does a redirect that is not stored,
 * except in `responseCache`. A 206 removes other versions of its file.
 *
 * A redirected response is never fresh. It is served after a 304 from the same final URL, or when
 * the origin fails, and only with `redirect: 'follow'`. A redirect that adds a query, such as a
 * signature, costs a download each time, and one that alternates between mirrors can be followed
 * twice.
 */
export class HttpSemantics extends Strategy {
  constructor(options: HttpSemanticsOptions = {}) {
    super('HttpSemantics', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(HttpSemantics, 'HttpSemantics');
}

/**
 * Asks the network, and serves the stored response if that fails. A network that sends no first
 * byte within `networkTimeoutSeconds` has failed.
 */
export class NetworkFirst extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('NetworkFirst', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(NetworkFirst, 'NetworkFirst');
}

/** Always asks the network and stores nothing. */
export class NetworkOnly extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('NetworkOnly', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(NetworkOnly, 'NetworkOnly');
}

/**
 * Serves the stored response immediately, even if stale, and fetches a new one for the next time.
 * It does not refresh warmed media, so warm that again or change its URL.
 */
export class StaleWhileRevalidate extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('StaleWhileRevalidate', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name = /* @__PURE__ */ className(
    StaleWhileRevalidate,
    'StaleWhileRevalidate',
  );
}
