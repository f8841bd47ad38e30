/** Checks the options of one call. */

import { checkAborted } from '../../base/waiting.js';
import { describe, wrongType } from '../../base/errors.js';
import { asOptions, checkSignal, spanOf } from '../../base/inputs.js';
import { checkFunction, checkNames, readFlag } from '../../base/options.js';
import type { Duration } from '../../base/types.js';
import { READ_ALL, READ_ONE, READ_QUORUM } from '../../wasm/numbers/client.js';
import { finite, readTtl, unsupported, type ClusterConfig } from './cluster-options.js';
import type { CallOptions, LoadOptions, ReadOptions, WriteOptions } from '../links/types.js';
import type { Round } from './round.js';

/** A checked call; spans in milliseconds. */
export interface Call {
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
}

/** A checked read: 0 for one replica, 1 for a quorum, 2 for all. */
export interface Reading extends Call {
  readonly consistency: number;
}

/** A checked write. */
export interface Writing extends Call {
  readonly ttl: number;
  readonly ifAbsent?: boolean | undefined;
  readonly ifVersion?: string | undefined;
}

/** A checked load. */
export interface Loading<V> {
  readonly ttl: number;
  /** `Infinity`: none. */
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
  readonly shouldCache: ((value: V) => boolean) | undefined;
  /** Whether to load without a lease if the nodes or the engine cannot be reached. */
  readonly isAlone: boolean;
  /** Of `getOrSetMany`. */
  readonly round?: Round<V>;
}

/** The defaults for calls without options. */
export interface Defaults extends Pick<
  ClusterConfig<unknown>,
  'timeout' | 'defaultTtl' | 'maxTtl'
> {
  /** Whether writes can have a condition. */
  readonly canCompare?: boolean;
}

/** Options of local caches that neither nodes nor engines support. */
const UNSUPPORTED = [
  'sliding',
  'tags',
  'staleWhileRevalidate',
  'staleIfError',
  'refreshAhead',
  'softTimeout',
  'cacheErrors',
  'fresh',
];

/** Options that only engines support. */
const CONDITIONS = ['ifAbsent', 'ifVersion'];

const READS = new Map([
  ['one', READ_ONE],
  ['quorum', READ_QUORUM],
  ['all', READ_ALL],
]);

/** Returns the checked options of a call that neither reads a value nor writes one. */
export function readCall(defaults: Defaults, options: CallOptions = {}): Call {
  checkNames(options, ['timeout', 'signal']);
  return callOf(defaults, options);
}

/** Returns the checked options of a read. */
export function readReading(defaults: Defaults, options?: ReadOptions): Reading {
  if (options === undefined) {
    return { timeout: defaults.timeout, signal: undefined, consistency: READ_QUORUM };
  }
  checkNames(options, ['consistency', 'timeout', 'signal']);
  const { consistency = 'quorum' } = options;
  const kind = READS.get(consistency);
  if (kind === undefined) {
    throw wrongType(`consistency is ${describe(consistency)}; give 'one', 'quorum' or 'all'`);
  }
  const { timeout, signal } = callOf(defaults, options);
  return { timeout, signal, consistency: kind };
}

/**
 * Returns the checked options of a write.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: what these nodes cannot do.
 */
export function readWriting(defaults: Defaults, given?: Duration | Date | WriteOptions): Writing {
  if (given === undefined) {
    return { timeout: defaults.timeout, signal: undefined, ttl: defaults.defaultTtl };
  }
  const options: WriteOptions = asOptions(given);
  checkSupported(options, defaults.canCompare === true);
  checkNames(options, ['ttl', 'timeout', 'signal', ...CONDITIONS]);
  const { ifAbsent, ifVersion } = options;
  const version = ifVersion as string | undefined;
  return {
    ...callOf(defaults, options),
    ttl: ttlOf(defaults, options.ttl),
    ...(ifAbsent !== undefined && { ifAbsent: readFlag(ifAbsent, 'ifAbsent') }),
    ...(version !== undefined && { ifVersion: version }),
  };
}

/**
 * Returns the checked options of a load.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: what these nodes cannot do.
 */
export function readLoading<V>(
  defaults: Defaults,
  given?: Duration | Date | LoadOptions<V>,
): Loading<V> {
  const options: LoadOptions<V> = asOptions(given);
  checkSupported(options);
  checkNames(options, ['ttl', 'timeout', 'shouldCache', 'signal', 'whenUnavailable']);
  checkFunction(options.shouldCache, 'shouldCache');
  const { timeout, signal, whenUnavailable = 'fail' } = options;
  if (whenUnavailable !== 'fail' && whenUnavailable !== 'load') {
    throw wrongType(`whenUnavailable is ${describe(whenUnavailable)}; give 'fail' or 'load'`);
  }
  return {
    ttl: ttlOf(defaults, options.ttl),
    timeout: timeout === undefined ? Infinity : readLimit(timeout),
    signal: readSignal(signal),
    shouldCache: options.shouldCache?.bind(options),
    isAlone: whenUnavailable === 'load',
  };
}

/** Returns the TTL that a loader asks for. */
export function readLoaderTtl(
  defaults: Defaults,
  given: Duration | Date | { ttl?: Duration },
): number | undefined {
  const options: { ttl?: Duration } = asOptions(given);
  checkSupported(options);
  checkNames(options, ['ttl']);
  return options.ttl === undefined ? undefined : ttlOf(defaults, options.ttl);
}

/** Returns a TTL in milliseconds, the default one unless another is given. */
export function ttlOf({ defaultTtl, maxTtl }: Defaults, ttl: Duration | Date | undefined): number {
  return ttl === undefined ? defaultTtl : readTtl(spanOf(ttl), 'ttl', maxTtl);
}

function callOf(defaults: Defaults, { timeout, signal }: CallOptions): Call {
  return {
    timeout: timeout === undefined ? defaults.timeout : finite(timeout, 'timeout'),
    signal: readSignal(signal),
  };
}

function readLimit(timeout: Duration): number {
  return timeout === Infinity ? timeout : finite(timeout, 'timeout');
}

function readSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  checkSignal(signal);
  checkAborted(signal);
  return signal;
}

function checkSupported(options: object, canCompare = false): void {
  if (typeof options !== 'object' || options === null) {
    return;
  }
  const lacking = canCompare ? UNSUPPORTED : [...UNSUPPORTED, ...CONDITIONS];
  const name = lacking.find((one) => (options as Record<string, unknown>)[one] !== undefined);
  if (name !== undefined) {
    throw unsupported(`the option '${name}'`, 'leave it out');
  }
}
