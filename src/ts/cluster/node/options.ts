/** Checks the options of a node once and converts them for the module. */

import type { NodeSettings } from '../../../../target/wasm/node/node.js';
import { describe, outOfRange, wrongType } from '../../base/errors.js';
import { milliseconds, readInteger } from '../../base/inputs.js';
import { checkNames, readString } from '../../base/options.js';
import type { Duration, EvictionPolicy } from '../../base/types.js';
import { POLICIES } from '../../wasm/numbers/policies.js';
import { NODES_MAX } from '../../wasm/numbers/links.js';
import { readEpoch, readId } from '../links/addresses.js';

/** Options of a node. An unknown name is a `TypeError`. */
export interface CacheNodeOptions {
  /** Name of the node in tools: 1 to 255 bytes. @defaultValue random */
  id?: string;
  /** Number of its set of nodes; clients in another epoch are rejected. @defaultValue `1` */
  epoch?: number;
  /**
   * The ids of all nodes of the set, as clients have them: such as `'cache-0.cache:7070'`, or the
   * `id` in the clients' options. Clients with other ids are rejected.
   *
   * The order does not matter. The list is not checked for a client whose token may not write every
   * key.
   * @defaultValue the ids of the first client, as long as a client with the same ids is connected;
   * others are rejected if they assign keys to other nodes
   */
  nodes?: readonly string[];
  /**
   * The maximum number of entries. For each of them, 4 bytes are allocated up front.
   * @defaultValue `262_144`
   */
  maxEntries?: number;
  /**
   * The maximum size of all keys and values in bytes, from 64 KiB to 2 GiB. Each entry counts 64
   * bytes more. An eighth is reserved for keys whose values are gone.
   * @defaultValue 64 MiB
   */
  maxWeight?: number;
  /**
   * Which entry is evicted when the node is full. A read is answered faster if the replicas of a
   * key evict the same entries, which `'s3-fifo'` and `'lru'` nearly always do
   * (docs/nodes/quorum-cluster.md).
   * @defaultValue `'s3-fifo'`
   */
  evictionPolicy?: EvictionPolicy;
  /**
   * The maximum TTL of an entry: milliseconds, or a string such as `'7d'`. It cannot be `Infinity`.
   * To raise it, set it on all nodes and in the clients.
   * @defaultValue `'24h'`
   */
  maxTtl?: Duration;
  /**
   * The maximum `timeout` that clients may use: milliseconds, or a string such as `'30s'`.
   * @defaultValue `'5s'`
   */
  maxTimeout?: Duration;
  /**
   * How far two clocks of the cluster may be apart: milliseconds, or a string such as `'1s'`, up to
   * a minute.
   *
   * Keep the clients' `timeout` above it, or a write can fail right after a `clear`.
   * @defaultValue `'500ms'`
   */
  maxDrift?: Duration;
  /**
   * The maximum number of connections, including HTTP requests in progress.
   * @defaultValue `1024`
   */
  maxConnections?: number;
  /**
   * Tokens that grant access to the node, each of printable ASCII characters without spaces. A
   * client sends one of them as its `token`; with several, tokens can be changed without an
   * interruption. Ports that the application has attached need none.
   * @defaultValue none, so the node listens only at loopback addresses, and `fetch` rejects
   */
  tokens?: readonly string[];
  /**
   * Origins whose pages may use the node over a network, such as `'https://app.example'`. Requests
   * without an origin do not come from pages and are allowed. @defaultValue none
   */
  origins?: readonly string[];
}

/** The checked options of a node. */
export interface NodeConfig {
  readonly settings: Omit<NodeSettings, 'id' | 'random'>;
  /** Name of the node in tools; `undefined`: it is chosen at random at the first use. */
  readonly id: string | undefined;
  /** The ids of all nodes, in the format of the module. */
  readonly nodes: Uint8Array;
  readonly origins: ReadonlySet<string>;
}

const NAMES: readonly (keyof CacheNodeOptions)[] = [
  'id',
  'epoch',
  'nodes',
  'maxEntries',
  'maxWeight',
  'evictionPolicy',
  'maxTtl',
  'maxTimeout',
  'maxDrift',
  'maxConnections',
  'tokens',
  'origins',
];

/** A token has to fit into a header beside others. */
const TOKEN_LENGTH_MAX = 1024;
/** A year. A longer TTL is probably a mistake in the unit. */
const TTL_MS_MAX = 366 * 86_400_000;

/**
 * Returns the checked options.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: wrong type, unknown name.
 * @throws {RangeError} `ERR_CACHE_INVALID_ARGUMENT`: out of range.
 */
export function readNodeOptions(options: CacheNodeOptions): NodeConfig {
  checkNames(options, NAMES);
  const { evictionPolicy = 's3-fifo', tokens, origins = [] } = options;
  return {
    id: options.id === undefined ? undefined : readId(options.id),
    nodes: readIds(options.nodes),
    settings: {
      epoch: readEpoch(options.epoch ?? 1),
      ...readNodeLimits(options),
      maxWeightBytes: readInteger(options.maxWeight ?? 64 << 20, 'maxWeight', 1 << 16, 2 ** 31),
      policy: readPolicy(evictionPolicy),
      maxConnections: readInteger(options.maxConnections ?? 1024, 'maxConnections', 1, 65_536),
      tokens: tokens === undefined ? [] : readTokens(tokens),
    },
    origins: new Set(readOrigins(origins)),
  };
}

/** Returns the checked limits that `CacheNode` and `redisNode` share. */
export function readNodeLimits(
  options: Pick<CacheNodeOptions, 'maxEntries' | 'maxTtl' | 'maxTimeout' | 'maxDrift'>,
): Pick<NodeSettings, 'maxEntries' | 'maxTtlMs' | 'maxOpMs' | 'maxDriftMs'> {
  const { maxTtl = '24h', maxTimeout = '5s', maxDrift = '500ms' } = options;
  return {
    maxEntries: readInteger(options.maxEntries ?? 262_144, 'maxEntries', 1, 1 << 24),
    maxTtlMs: readSpan(maxTtl, 'maxTtl', TTL_MS_MAX),
    maxOpMs: readSpan(maxTimeout, 'maxTimeout', 3_600_000),
    maxDriftMs: readSpan(maxDrift, 'maxDrift', 60_000),
  };
}

/** Returns a span in whole milliseconds, from 1 to `max`. */
function readSpan(given: Duration, name: string, max: number): number {
  const ms = Math.round(milliseconds(given, name));
  if (!(ms >= 1 && ms <= max)) {
    throw outOfRange(`${name} is ${describe(given)}; pass 1 ms to ${max} ms`);
  }
  return ms;
}

/** Returns the ids of all nodes in the format of the module: separated by zeros. */
export function readIds(nodes: readonly string[] = []): Uint8Array {
  if (!Array.isArray(nodes)) {
    throw wrongType(`nodes is ${describe(nodes)}; pass an array of ids, such as ['a:5000']`);
  }
  const ids = (nodes as readonly string[]).map(readId);
  // The value is not shown: an address may contain a password.
  const at = ids.findIndex((id) => id.includes('://') || id.includes('@'));
  if (at >= 0) {
    throw outOfRange(`nodes[${at}] is an address; pass the id that clients know, such as 'a:5000'`);
  }
  if (new Set(ids).size < ids.length || ids.length > NODES_MAX) {
    throw outOfRange(`nodes must have at most ${NODES_MAX} ids, and each only once`);
  }
  return new TextEncoder().encode(ids.join('\0'));
}

function readPolicy(policy: EvictionPolicy): number {
  const at = POLICIES.indexOf(policy);
  if (at < 0) {
    throw wrongType(`evictionPolicy is ${describe(policy)}; pass one of ${POLICIES.join(', ')}`);
  }
  return at;
}

function readTokens(tokens: readonly string[]): string[] {
  // No message shows a token or a value that was passed in its place.
  const given: readonly unknown[] = Array.isArray(tokens) ? tokens : [undefined];
  // A token that was read from a file ends with a line end.
  const strings = given.filter((token) => typeof token === 'string').map((token) => token.trim());
  if (strings.length !== given.length) {
    throw wrongType('tokens must be an array of strings; check for an unset environment variable');
  }
  if (strings.length === 0) {
    throw outOfRange('tokens is empty, so no client could log in; pass at least one');
  }
  if (!strings.every((token) => token.length <= TOKEN_LENGTH_MAX && /^[\x21-\x7e]+$/.test(token))) {
    throw outOfRange(
      `each token must be 1 to ${TOKEN_LENGTH_MAX} printable ASCII characters without spaces`,
    );
  }
  return strings;
}

function readOrigins(origins: readonly string[]): readonly string[] {
  if (!Array.isArray(origins)) {
    throw wrongType(`origins is ${describe(origins)}; pass an array such as ['https://a.example']`);
  }
  const given: readonly string[] = origins;
  for (const origin of given) {
    if (originOf(readString(origin, 'one of origins')) !== origin) {
      const shown = /[@?]/.test(origin) ? 'an entry' : describe(origin);
      throw outOfRange(
        `${shown} in origins is not an origin; pass a scheme and a host without a path or a ` +
          "default port, such as 'https://app.example'",
      );
    }
  }
  return given;
}

/**
 * Returns the `Origin` header that a browser sends for pages of this address; `undefined` if there
 * is none.
 */
function originOf(text: string): string | undefined {
  try {
    const { protocol, host, origin } = new URL(text);
    // Pages of extensions and apps have their own schemes; for these `URL` returns no origin.
    return origin === 'null' && host !== '' ? `${protocol}//${host}` : origin;
  } catch {
    return undefined;
  }
}
