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
import { hasMethods, readEpoch, readNodes, type ClusterMember } from '../links/addresses.js';
import type {
  CallOptions,
  DistributedOptions,
  LoadOptions,
  NearStore,
  ReadOptions,
  WriteOptions,
} from '../links/types.js';
import type { Token } from '../links/wire.js';
import type { Round } from './round.js';

/** How many replicas there are, and how many have to answer. */
interface Quorums {
  readonly replicas: number;
  readonly read: number;
  readonly write: number;
}

/** The nodes of one epoch. */
export interface Membership extends Quorums {
  readonly nodes: readonly ClusterMember[];
  readonly epoch: number;
}

/** The checked options that nodes and engines have in common; durations in milliseconds. */
export interface CacheConfig<V> {
  readonly defaultTtl: number;
  readonly maxTtl: number;
  readonly timeout: number;
  /** Whether writes can have a condition. */
  readonly canCompare?: boolean;
  readonly near: NearStore<V> | undefined;
  readonly codec: Codec<V> | undefined;
}

/** The checked options of a client of nodes. */
export interface ClusterConfig<V> extends CacheConfig<V> {
  readonly membership: Membership;
  readonly readRepair: 'blocking' | 'async' | 'off';
  readonly hedge: boolean;
  readonly token: Token;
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
  const { maxTtl = '24h', epoch = 1, hedge = true, readRepair = 'blocking' } = options;
  if (![false, 'blocking', 'async'].includes(readRepair)) {
    throw wrongType(`readRepair is ${describe(readRepair)}; give 'blocking', 'async' or false`);
  }
  return {
    membership: readMembership(options, options.nodes, epoch),
    ...readCacheOptions(options, finite(maxTtl, 'maxTtl')),
    readRepair: readRepair === false ? 'off' : readRepair,
    hedge: readFlag(hedge, 'hedge'),
    token: readToken(options.token),
  };
}

/** Returns the checked options that nodes and engines have in common. */
export function readCacheOptions<V>(
  options: Omit<DistributedOptions<V>, 'nodes'>,
  maxTtl: number,
): CacheConfig<V> {
  const { defaultTtl = '5m', timeout = '1s', near, codec } = options;
  if (near !== undefined && !hasMethods(near, 'get', 'set', 'delete', 'clear')) {
    throw wrongType(`near is ${kindOf(near)}; give a TTLCache`);
  }
  if (codec !== undefined && !hasMethods(codec, 'encode', 'decode')) {
    throw wrongType(`codec is ${kindOf(codec)}; give { encode, decode }`);
  }
  const ttl = readTtl(defaultTtl, 'defaultTtl', maxTtl);
  return { defaultTtl: ttl, maxTtl, timeout: finite(timeout, 'timeout'), near, codec };
}

/** Returns the nodes of an epoch and the quorums that `options` ask for. */
export function readMembership<V>(
  options: DistributedOptions<V>,
  nodes: DistributedOptions<V>['nodes'],
  epoch: number,
): Membership {
  const members = readNodes(nodes, () => findWebSocket(options.WebSocket));
  return {
    nodes: members,
    epoch: readEpoch(epoch),
    ...readQuorums(options, members.length),
  };
}

/**
 * Throws a `RangeError` unless `next` has a higher epoch than `before`, or the same epoch and the
 * same nodes.
 */
export function checkSuccession(before: Membership, next: Membership): void {
  if (next.epoch < before.epoch) {
    throw outOfRange(`epoch is ${next.epoch}; give at least the present epoch, ${before.epoch}`);
  }
  const placement = ({ nodes }: Membership): string =>
    JSON.stringify(nodes.map(({ id, weight, zone }) => [id, weight, zone]).sort());
  if (next.epoch === before.epoch && placement(next) !== placement(before)) {
    throw outOfRange(
      `the node list has changed; start the nodes with an epoch above ${before.epoch}`,
    );
  }
}

/** Returns a TTL in whole milliseconds, which is at most `maxTtl`. */
function readTtl(ttl: Duration, name: string, maxTtl: number): number {
  const ms = milliseconds(ttl, name);
  if (ms > maxTtl) {
    throw outOfRange(
      `${name} is ${describe(ttl)}; give at most maxTtl, ${maxTtl} ms, or raise maxTtl here and ` +
        'on the nodes (tidecache-node: --max-ttl)',
    );
  }
  return Math.max(1, Math.round(ms));
}

/** Returns a finite duration in milliseconds. */
function finite(span: Duration, name: string): number {
  const ms = milliseconds(span, name);
  if (ms === Infinity) {
    throw outOfRange(`${name} is Infinity; give a finite duration`);
  }
  return ms;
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

function readToken(token: Token): Token {
  const text = plainToken(token);
  if (token !== undefined && typeof token !== 'function' && text === undefined) {
    // The message does not show it: it may be a secret.
    throw wrongType('token must be printable ASCII without spaces, or a function');
  }
  return typeof token === 'function' ? token : text;
}

/** A checked call; durations in milliseconds. */
export interface Call {
  readonly timeout: number;
  readonly signal: AbortSignal | undefined;
}

/** A checked read. Its consistency is `READ_ONE`, `READ_QUORUM` or `READ_ALL`. */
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
  readonly loadsWhenUnavailable: boolean;
  /** Set only by `getOrSetMany`. */
  readonly round?: Round<V>;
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
export function readCall(config: CacheConfig<unknown>, options: CallOptions = {}): Call {
  checkNames(options, ['timeout', 'signal']);
  return callOf(config, options);
}

/** Returns the checked options of a read. */
export function readReading(config: CacheConfig<unknown>, options?: ReadOptions): Reading {
  if (options === undefined) {
    return { timeout: config.timeout, signal: undefined, consistency: READ_QUORUM };
  }
  checkNames(options, ['consistency', 'timeout', 'signal']);
  const { consistency = 'quorum' } = options;
  const kind = READS.get(consistency);
  if (kind === undefined) {
    throw wrongType(`consistency is ${describe(consistency)}; give 'one', 'quorum' or 'all'`);
  }
  const { timeout, signal } = callOf(config, options);
  return { timeout, signal, consistency: kind };
}

/**
 * Returns the checked options of a write.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option that this cache does not support.
 */
export function readWriting(
  config: CacheConfig<unknown>,
  given?: Duration | Date | WriteOptions,
): Writing {
  if (given === undefined) {
    return { timeout: config.timeout, signal: undefined, ttl: config.defaultTtl };
  }
  const options: WriteOptions = asOptions(given);
  checkSupported(options, config.canCompare === true);
  checkNames(options, ['ttl', 'timeout', 'signal', ...CONDITIONS]);
  const { ifAbsent, ifVersion } = options;
  return {
    ...callOf(config, options),
    ttl: ttlOf(config, options.ttl),
    ifAbsent: ifAbsent === undefined ? undefined : readFlag(ifAbsent, 'ifAbsent'),
    ifVersion: ifVersion as string | undefined,
  };
}

/**
 * Returns the checked options of a load.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: an option that this cache does not support.
 */
export function readLoading<V>(
  config: CacheConfig<unknown>,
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
    ttl: ttlOf(config, options.ttl),
    timeout: timeout === undefined ? Infinity : milliseconds(timeout, 'timeout'),
    signal: readSignal(signal),
    shouldCache: options.shouldCache?.bind(options),
    loadsWhenUnavailable: whenUnavailable === 'load',
  };
}

/** Returns the TTL that a loader asks for. */
export function readLoaderTtl(
  config: CacheConfig<unknown>,
  given: Duration | Date | { ttl?: Duration },
): number | undefined {
  const options: { ttl?: Duration } = asOptions(given);
  checkSupported(options);
  checkNames(options, ['ttl']);
  return options.ttl === undefined ? undefined : ttlOf(config, options.ttl);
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

function checkSupported(options: object, canCompare = false): void {
  const lacking = canCompare ? UNSUPPORTED : [...UNSUPPORTED, ...CONDITIONS];
  const name = lacking.find(
    (one) => (Object(options) as Record<string, unknown>)[one] !== undefined,
  );
  if (name !== undefined) {
    const where = CONDITIONS.includes(name) ? 'writes to an engine' : 'local caches';
    throw new CacheError('ERR_CACHE_UNSUPPORTED', `only ${where} support the option '${name}'`);
  }
}
