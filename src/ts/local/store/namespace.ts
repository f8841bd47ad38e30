/** The state of a namespace, or of a cache outside of its namespaces. */

import { NO_COUNTS, type Counts } from './counts.js';
import type { SharedLoad } from './shared-load.js';
import { KeyedQueue } from '../../base/single-flight.js';
import type { Weak } from '../../base/platform.js';

/** The state that all `TTLCache` objects of a namespace share. */
export class Namespace {
  /** Prefix of its keys in the store; `''` for a cache. */
  readonly prefix: string;
  /** Loads in progress, by key. */
  readonly flights = new Map<string, SharedLoad<unknown>>();
  /** Order of the hooks, by key. */
  readonly sets = new KeyedQueue();
  readonly gets = new KeyedQueue();
  /** The counters at the last `resetStats`. */
  before = NO_COUNTS;
  /** Counters of a namespace. Those of a cache are in its store. */
  readonly counts: { -readonly [K in keyof Counts]: Counts[K] } = { ...NO_COUNTS };
  /** The slots of a namespace's entries, including expired ones that were not swept yet. */
  readonly slots = new Set<number>();
  /** The `keyPrefix` of each of its wrapped functions that also has a `key`. */
  keyPrefixes: Set<string> | undefined;
  /** A weak reference to itself, once one was needed. */
  weak: Weak<Namespace> | undefined;

  constructor(prefix: string) {
    this.prefix = prefix;
  }

  /** Returns itself, so that it can stand in place of a `WeakRef`. */
  deref(): this {
    return this;
  }
}
