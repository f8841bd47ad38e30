/** The public classes of the strategies. */

import { warnOnce } from '../../base/warning.js';
import type { HttpSemanticsOptions, StrategyOptions } from '../rules/types.js';
import { readStrategy, type StrategyConfig } from '../storage/options.js';
import {
  cacheFirst,
  cacheOnly,
  networkFirst,
  networkOnly,
  staleWhileRevalidate,
  type Flow,
} from './flows.js';
import { httpSemantics } from './semantics.js';

/** The internals of a strategy. */
export interface StrategyPlan {
  readonly config: StrategyConfig;
  readonly flow: Flow;
  /** Its name for `Cache-Status`; `''` for `HttpSemantics`. */
  readonly name: string;
}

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

/**
 * Options that have no effect, because the strategy does not use the network or the stored
 * responses.
 */
const IDLE: { readonly [name in StrategyName]?: readonly (keyof StrategyOptions)[] } = {
  CacheOnly: ['networkTimeoutSeconds', 'fetchOptions', 'opaque', 'tags'],
  NetworkOnly: ['maxAgeSeconds', 'matchOptions', 'opaque', 'tags'],
};

const plans = new WeakMap<Strategy, StrategyPlan>();

/** Returns the internals of a strategy, `undefined` for other values. */
export function planOf(strategy: unknown): StrategyPlan | undefined {
  return plans.get(strategy as Strategy);
}

/** Base class of the strategies, which determine how the requests of a route are answered. */
export abstract class Strategy {
  /** Name of the cache for its responses. */
  readonly cacheName: string;

  protected constructor(name: StrategyName, options: HttpSemanticsOptions) {
    const isSemantic = name === 'HttpSemantics';
    const config = readStrategy(options, isSemantic);
    this.cacheName = config.cacheName;
    for (const idle of IDLE[name] ?? []) {
      if (options[idle] !== undefined) {
        warnOnce(`${name} has no use for the option '${idle}'; leave it out`);
      }
    }
    plans.set(this, { config, flow: FLOWS[name], name: isSemantic ? '' : name });
  }
}

/**
 * Serves the stored response, whatever its age, else asks the network. For files that never change.
 */
export class CacheFirst extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('CacheFirst', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name: string = 'CacheFirst';
}

/** Serves the stored response, whatever its age, else answers 504. */
export class CacheOnly extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('CacheOnly', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name: string = 'CacheOnly';
}

/** Follows the headers of the responses, by RFC 9111. The default strategy. */
export class HttpSemantics extends Strategy {
  constructor(options: HttpSemanticsOptions = {}) {
    super('HttpSemantics', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name: string = 'HttpSemantics';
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
  static override readonly name: string = 'NetworkFirst';
}

/** Always asks the network and stores nothing. */
export class NetworkOnly extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('NetworkOnly', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name: string = 'NetworkOnly';
}

/**
 * Serves the stored response at once, whatever its age, and fetches a new one for the next time.
 */
export class StaleWhileRevalidate extends Strategy {
  constructor(options: StrategyOptions = {}) {
    super('StaleWhileRevalidate', options);
  }

  /** Name of the class, which the build would shorten otherwise. */
  static override readonly name: string = 'StaleWhileRevalidate';
}
