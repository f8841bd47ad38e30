/** Checks the options of a distributed cache's calls, by the rules of local caches. */

import { CacheError, describe, wrongType } from '../../base/errors.js';
import { asOptions, checkSignal, milliseconds, spanOf } from '../../base/inputs.js';
import { defaultsOf, lifetimeOf, type Lifetime } from '../../base/lifetime.js';
import { readLoad, type CheckedLoad } from '../../base/load-rules.js';
import { checkNames } from '../../base/options.js';
import type { Duration } from '../../base/types.js';
import { checkAborted } from '../../base/waiting.js';
import { READ_ALL, READ_ONE, READ_QUORUM } from '../../wasm/numbers/client.js';
import type {
  CallOptions,
  Consistency,
  EntryOptions,
  LoadingOptions,
  ReadOptions,
  WriteOptions,
} from '../links/types.js';
import { finite, readTtl, type CacheConfig, type Call, type Reading } from './options.js';
import { markersOf, type Settings } from './settings.js';

/** How an entry is stored. */
interface Layout {
  readonly lifetime: Lifetime;
  /** The names of the markers of its namespace and its tags. */
  readonly markers: readonly string[];
  readonly hasEnvelope: boolean;
}

/** A checked `set`. */
export interface Setting extends Layout, Call {}

/** How a loaded value is stored. */
export interface Storing<V> extends Layout {
  /** A TTL that is known only when the value is: a function, or the `Date` of the deadline. */
  readonly ttlOf: ((value: V) => Duration | Date | undefined) | undefined;
}

/** A checked load. */
export interface Loading<V> {
  readonly rules: CheckedLoad<V>;
  readonly storing: Storing<V>;
  readonly reading: Reading;
  /** Whether it has neither an envelope nor `softTimeout`. */
  readonly isPlain: boolean;
  /** Whether to load without a lease if the nodes or the engine cannot be reached. */
  readonly loadsWhenUnavailable: boolean;
}

/** Options of local caches that neither nodes nor engines support, with the reason. */
const UNSUPPORTED = /* @__PURE__ */ Object.entries({
  sliding: 'each read would be a write, so call touch',
  cacheErrors: 'errors cannot be sent, so store a value that stands for the error',
  fresh: 'call expire or delete first',
});

/** Options that only engines support. */
const CONDITIONS = ['ifAbsent', 'ifVersion'];
const OF_ENTRIES = ['ttl', 'tags', 'staleWhileRevalidate', 'staleIfError'];
const OF_READS = ['consistency', 'timeout', 'signal'];
const OF_WRITES = /* @__PURE__ */ OF_ENTRIES.concat(CONDITIONS, 'timeout', 'signal');
const OF_LOADS = /* @__PURE__ */ OF_ENTRIES.concat(OF_READS, [
  'refreshAhead',
  'softTimeout',
  'shouldCache',
  'whenUnavailable',
]);

const READS = new Map([
  ['one', READ_ONE],
  ['quorum', READ_QUORUM],
  ['all', READ_ALL],
]);

/** Returns the checked options of a call that neither reads a value nor writes one. */
export function readCall(config: CacheConfig<unknown>, options: CallOptions = {}): Call {
  checkNames(options, ['timeout', 'signal']);
  return callOf(config, options);
}

/** Returns the checked options of a read, which may also have the name `other`. */
export function readReading(
  config: CacheConfig<unknown>,
  options?: ReadOptions,
  other?: string,
): Reading {
  if (options === undefined) {
    return { timeout: config.timeout, signal: undefined, consistency: READ_QUORUM };
  }
  checkNames(options, other === undefined ? OF_READS : [...OF_READS, other]);
  const consistency = readConsistency(options.consistency);
  const { timeout, signal } = callOf(config, options);
  return { timeout, signal, consistency };
}

/** Whether the second of two arguments of `getMany` is its options, and not a default value. */
export function areReadOptions(given: unknown): given is ReadOptions {
  const isRecord = Object.prototype.toString.call(given) === '[object Object]';
  return (
    isRecord &&
    (Object.keys(given!).length === 0 || OF_READS.some((name) => name in (given as object)))
  );
}

/**
 * Returns the checked options of a write.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option that this cache does not support.
 */
export function readSetting(
  settings: Settings<unknown>,
  given?: Duration | Date | WriteOptions,
  names = OF_WRITES,
): Setting {
  const options: WriteOptions = asOptions(given);
  checkSupported(options, settings.canCompare === true);
  checkNames(options, names);
  const { timeout, signal } = callOf(settings, options);
  const { lifetime, markers, hasEnvelope } = layoutOf(settings, lifetimeOf(settings, options));
  return { lifetime, markers, hasEnvelope, timeout, signal };
}

/** Returns the checked defaults of a namespace. */
export function readDefaults(
  settings: Settings<unknown>,
  given?: Duration | EntryOptions,
): Lifetime {
  return readSetting(settings, given, [...OF_ENTRIES, 'ifAbsent']).lifetime;
}

/**
 * Returns the checked options of a load.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option that this cache does not support.
 */
export function readLoading<V>(
  settings: Settings<unknown>,
  given?: Duration | Date | LoadingOptions<V>,
): Loading<V> {
  const options: LoadingOptions<V> = asOptions(given);
  checkSupported(options);
  const rules = readLoad(settings, options, OF_LOADS);
  const { whenUnavailable = 'fail' } = options;
  if (whenUnavailable !== 'fail' && whenUnavailable !== 'load') {
    throw wrongType(`whenUnavailable is ${describe(whenUnavailable)}; give 'fail' or 'load'`);
  }
  const consistency = readConsistency(options.consistency);
  const { lifetime, markers, hasEnvelope: isNeeded } = layoutOf(settings, rules.lifetime);
  // The envelope has the TTL, of which `refreshAhead` is a part.
  const hasEnvelope = isNeeded || rules.refreshAhead !== undefined;
  return {
    rules,
    storing: { lifetime, markers, hasEnvelope, ttlOf: lateTtl(options.ttl) },
    reading: { timeout: settings.timeout, signal: rules.signal, consistency },
    isPlain: !hasEnvelope && rules.softTimeout === Infinity,
    loadsWhenUnavailable: whenUnavailable === 'load',
  };
}

/** Adds the options that a loader sets to those so far. */
export function readLoaderOptions<V>(
  settings: Settings<unknown>,
  before: Storing<V>,
  given: Duration | Date | EntryOptions,
): Storing<V> {
  const options: EntryOptions = asOptions(given);
  checkSupported(options);
  checkNames(options, OF_ENTRIES);
  const layout = layoutOf(
    settings,
    lifetimeOf({ ...settings, ...defaultsOf(before.lifetime) }, options),
  );
  return {
    ...layout,
    hasEnvelope: layout.hasEnvelope || before.hasEnvelope,
    ttlOf: options.ttl === undefined ? before.ttlOf : lateTtl(options.ttl),
  };
}

/** Returns the TTL of a loaded value; `undefined` if it ends too soon to be stored. */
export function ttlOfLoaded<V>(
  settings: Settings<unknown>,
  storing: Storing<V>,
  value: V,
): number | undefined {
  const given = storing.ttlOf?.(value);
  if (given === undefined) {
    return storing.lifetime.ttl;
  }
  const span = spanOf(given);
  const ms = typeof span === 'number' && span <= 0 ? 0 : milliseconds(span, 'ttl');
  return ms < settings.minTtl && storing.lifetime.window === 0
    ? undefined
    : ttlOf(settings, Math.max(1, ms));
}

/** Returns a TTL in milliseconds, the default one unless another is given. */
export function ttlOf(
  { defaultTtl, maxTtl }: CacheConfig<unknown>,
  ttl: Duration | Date | undefined,
): number {
  return ttl === undefined ? defaultTtl : readTtl(spanOf(ttl), 'ttl', maxTtl);
}

function callOf(config: CacheConfig<unknown>, { timeout, signal }: CallOptions): Call {
  return {
    timeout: timeout === undefined ? config.timeout : finite(timeout, 'timeout'),
    signal: readSignal(signal),
  };
}

function readSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  checkSignal(signal);
  checkAborted(signal);
  return signal;
}

function lateTtl<V>(ttl: LoadingOptions<V>['ttl'] | Date): Storing<V>['ttlOf'] {
  return typeof ttl === 'function' ? ttl : typeof ttl === 'object' ? () => ttl : undefined;
}

function layoutOf(settings: Settings<unknown>, given: Lifetime): Layout {
  const ttl = readTtl(given.ttl, 'ttl', settings.maxTtl);
  const lifetime = ttl === given.ttl ? given : { ...given, ttl };
  const markers = markersOf(settings, lifetime.tags);
  return { lifetime, markers, hasEnvelope: lifetime.window > 0 || markers.length > 0 };
}

function readConsistency(consistency: Consistency = 'quorum'): number {
  const kind = READS.get(consistency);
  if (kind === undefined) {
    throw wrongType(`consistency is ${describe(consistency)}; give 'one', 'quorum' or 'all'`);
  }
  return kind;
}

function checkSupported(options: object, canCompare = false): void {
  const isGiven = (name: string): boolean =>
    (options as Record<string, unknown>)[name] !== undefined;
  const local = UNSUPPORTED.find(([name]) => isGiven(name));
  if (local !== undefined) {
    const message = `only local caches support the option '${local[0]}'; ${local[1]}`;
    throw new CacheError('ERR_CACHE_UNSUPPORTED', message);
  }
  const condition = canCompare ? undefined : CONDITIONS.find(isGiven);
  if (condition !== undefined) {
    const message = `only writes to an engine support the option '${condition}'`;
    throw new CacheError('ERR_CACHE_UNSUPPORTED', message);
  }
}
