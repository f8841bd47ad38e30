/** Checks the options of a distributed cache and of its calls. */

import type { Codec } from '../../base/codec.js';
import { CacheError, describe, kindOf, outOfRange, wrongType } from '../../base/errors.js';
import {
  asOptions,
  checkSignal,
  milliseconds,
  plainToken,
  readInteger,
  spanOf,
} from '../../base/inputs.js';
import { checkFunction, checkNames, readFlag } from '../../base/options.js';
import { findWebSocket } from '../../base/platform.js';
import type { Duration } from '../../base/types.js';
import { checkAborted } from '../../base/waiting.js';
import { READ_ALL, READ_ONE, READ_QUORUM } from '../../wasm/numbers/client.js';
import { readNodes, type ClusterMember } from '../links/addresses.js';
import type {
  CallOptions,
  DistributedOptions,
  LoadOptions,
  NearStore,
  ReadOptions,
  WriteOptions,
} from '../links/types.js';
import type { Round } from './round.js';

/** How many replicas there are, and how many have to answer. */
export interface Quorums {
  readonly replicas: number;
  readonly read: number;
  readonly write: number;
}

/** The nodes of one epoch. */
export interface Membership extends Quorums {
  readonly nodes: readonly ClusterMember[];
  readonly epoch: number;
}

/** The checked options of a client; spans in milliseconds. */
export interface ClusterConfig<V> {
  readonly membership: Membership;
  readonly defaultTtl: number;
  readonly maxTtl: number;
  readonly timeout: number;
  readonly readRepair: 'blocking' | 'async' | 'off';
  readonly hedge: boolean;
  readonly token: string | (() => Promise<string>) | undefined;
  readonly near: NearStore<V> | undefined;
  readonly codec: Codec<V> | undefined;
}

const NAMES: readonly (keyof DistributedOptions<unknown>)[] = [
  'nodes',
  'epoch',
  'defaultTtl',
  'replicationFactor',
  'readQuorum',
  'writeQuorum',
  'readRepair',
  'hedge',
  'timeout',
  'maxTtl',
  'token',
  'near',
  'WebSocket',
  'codec',
];

/**
 * Returns the checked options.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: wrong type, unknown name.
 * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: out of range, or quorums that do not overlap.
 */
export function readClusterOptions<V>(options: DistributedOptions<V>): ClusterConfig<V> {
  checkNames(options, NAMES);
  const { defaultTtl = '5m', maxTtl = '24h', timeout = '1s' } = options;
  const { epoch = 1, hedge = true, readRepair = 'blocking' } = options;
  const longest = finite(maxTtl, 'maxTtl');
  if (![false, 'blocking', 'async'].includes(readRepair)) {
    throw wrongType(`readRepair is ${describe(readRepair)}; give 'blocking', 'async' or false`);
  }
  return {
    membership: readMembership(options, options.nodes, epoch),
    defaultTtl: readTtl(defaultTtl, 'defaultTtl', longest),
    maxTtl: longest,
    timeout: finite(timeout, 'timeout'),
    readRepair: readRepair === false ? 'off' : readRepair,
    hedge: readFlag(hedge, 'hedge'),
    token: readToken(options.token),
    near: readMethods(options.near, 'near', ['get', 'set', 'delete', 'clear'], 'a TTLCache'),
    codec: readMethods(options.codec, 'codec', ['encode', 'decode'], '{ encode, decode }'),
  };
}

/** Returns the nodes of an epoch and the quorums that `options` ask for. */
export function readMembership<V>(
  options: DistributedOptions<V>,
  nodes: DistributedOptions<V>['nodes'],
  epoch: number,
): Membership {
  const plans = readNodes(nodes, () => findWebSocket(options.WebSocket));
  return {
    nodes: plans,
    epoch: readInteger(epoch, 'epoch', 1, Number.MAX_SAFE_INTEGER),
    ...readQuorums(options, plans.length),
  };
}

/**
 * Throws a `RangeError` unless clients of `before` may go over to `next`: a higher epoch, or the
 * same one with the same nodes.
 */
export function checkSuccession(before: Membership, next: Membership): void {
  if (next.epoch < before.epoch) {
    throw outOfRange(`epoch ${next.epoch} is over; the present one is ${before.epoch}`);
  }
  const placement = ({ nodes }: Membership): string =>
    JSON.stringify(nodes.map(({ id, weight, zone }) => [id, weight, zone]).sort());
  if (next.epoch === before.epoch && placement(next) !== placement(before)) {
    throw outOfRange(
      `other nodes need another epoch than ${before.epoch}: start them with a higher one`,
    );
  }
}

/** Returns a TTL in milliseconds; it ends, and not later than the nodes allow. */
export function readTtl(ttl: Duration, name: string, maxTtl: number): number {
  const ms = milliseconds(ttl, name);
  if (ms > maxTtl) {
    throw outOfRange(
      `${name} is ${describe(ttl)}; give at most maxTtl, ${maxTtl} ms, or raise maxTtl here and ` +
        'on the nodes (tidecache-node: --max-ttl)',
    );
  }
  // The nodes count whole milliseconds.
  return Math.max(1, Math.round(ms));
}

/** Returns a span of milliseconds that ends. */
export function finite(span: Duration, name: string): number {
  const ms = milliseconds(span, name);
  if (ms === Infinity) {
    throw outOfRange(`${name} is Infinity; give one that ends`);
  }
  return ms;
}

/** Returns the error for what a quorum of plain nodes cannot do. */
export function unsupported(what: string, instead: string): CacheError {
  return new CacheError(
    'ERR_CACHE_UNSUPPORTED',
    `${what} needs a cluster that can compare and set, and these nodes do not; ${instead}`,
  );
}

function readQuorums<V>(options: DistributedOptions<V>, nodes: number): Quorums {
  const { replicationFactor = Math.min(3, nodes) } = options;
  const replicas = readInteger(replicationFactor, 'replicationFactor', 1, nodes);
  const { readQuorum = replicas < 3 ? 1 : 2 } = options;
  const read = readInteger(readQuorum, 'readQuorum', 1, replicas);
  const { writeQuorum = Math.max(replicas - read + 1, Math.floor(replicas / 2) + 1) } = options;
  const write = readInteger(writeQuorum, 'writeQuorum', 1, replicas);
  if (read + write <= replicas) {
    throw outOfRange(
      `readQuorum ${read} and writeQuorum ${write} of ${replicas} replicas: a read could miss ` +
        `every replica of a write; their sum has to be at least ${replicas + 1}`,
    );
  }
  if (2 * write <= replicas) {
    throw outOfRange(
      `writeQuorum ${write} of ${replicas} replicas: two writes could miss each other; give at ` +
        `least ${Math.floor(replicas / 2) + 1}`,
    );
  }
  return { replicas, read, write };
}

function readToken<V>(token: DistributedOptions<V>['token']): ClusterConfig<V>['token'] {
  const text = plainToken(token);
  if (token !== undefined && typeof token !== 'function' && text === undefined) {
    // The message does not show it: it may be a secret.
    throw wrongType(
      'token is neither printable ASCII without spaces nor a function that resolves with that',
    );
  }
  return typeof token === 'function' ? token : text;
}

/** Returns an object that has these methods, or throws. */
export function readMethods<T extends object>(
  given: T | undefined,
  name: string,
  methods: readonly string[],
  wanted: string,
): T | undefined {
  if (given === undefined) {
    return undefined;
  }
  const isObject = typeof given === 'object' && given !== null;
  const has = (method: string): boolean =>
    typeof (given as Record<string, unknown>)[method] === 'function';
  if (!isObject || !methods.every(has)) {
    throw wrongType(`${name} is ${kindOf(given)}; give ${wanted}`);
  }
  return given;
}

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
