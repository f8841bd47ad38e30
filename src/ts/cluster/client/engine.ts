/** Existing engines, such as Redis or NATS, on which a `DistributedCache` can stand. */

import type { Codec } from '../../base/codec.js';
import type { Duration } from '../../base/types.js';
import type { NearStore } from '../links/types.js';
import type { Backend, CacheConfig } from './backend.js';

/**
 * The property of an engine that makes its backend. The symbol is global: the engine comes from
 * another entry of the package, with a copy of this file.
 */
export const BACKEND = Symbol.for('tidecache.engine.backend');

/** An existing engine that a `DistributedCache` can stand on; made for one cache. */
export interface Engine {
  /** What it is. */
  readonly name: string;
  /** What it can do; known before anything is connected. */
  readonly capabilities: Readonly<Record<string, boolean | number>>;
}

/** The options of a distributed cache on an engine. Unknown names are a `TypeError`. */
export interface EngineOptions<V> {
  /** What holds the entries, such as `natsEngine(...)`. */
  engine: Engine;
  /** What opens the engine's gateway, where it has one. */
  token?: string | (() => Promise<string>);
  /** Keeps copies for reads of consistency `one`: a `TTLCache` of its own. */
  near?: NearStore<V>;
  /** How values are sent. @defaultValue structured values: see `DistributedCache` */
  codec?: Codec<V>;
  /** The TTL of entries without one of their own. @defaultValue `'5m'` */
  defaultTtl?: Duration;
  /** The longest one operation may take. @defaultValue `'1s'` */
  timeout?: Duration;
}

/** An engine with what a cache needs of it. */
export interface BackendEngine extends Engine {
  /** Checks the options of the one cache that the engine is for, and returns its backend. */
  [BACKEND]<V>(options: EngineOptions<V>): { backend: Backend; config: CacheConfig<V> };
}
