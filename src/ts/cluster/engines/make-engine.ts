/** What makes an engine of a store: it checks a cache's options by what the store can do. */

import { finite, readMethods, readTtl } from '../client/cluster-options.js';
import { CacheError, wrongType } from '../../base/errors.js';
import { checkNames } from '../../base/options.js';
import type { CacheConfig } from '../client/backend.js';
import {
  BACKEND,
  type BackendEngine,
  type Engine,
  type EngineOptions,
} from '../client/engine.js';
import { EngineBackend } from './engine-backend.js';
import type { EngineCapabilities, EngineStore } from './engine-store.js';

const NAMES: readonly (keyof EngineOptions<unknown>)[] = [
  'engine',
  'token',
  'near',
  'codec',
  'defaultTtl',
  'timeout',
];
/** What the engine decides by itself. */
const OF_NODES = [
  'nodes',
  'epoch',
  'replicationFactor',
  'readQuorum',
  'writeQuorum',
  'readRepair',
  'hedge',
  'maxTtl',
  'WebSocket',
];

/** Takes what opens the engine's gateway, where it has one. */
type TakeToken = (token: EngineOptions<unknown>['token']) => void;

/** By this symbol tests reach the store of an engine. */
const STORE = Symbol.for('tidecache.engine');

/** Returns an engine that works by `store`. */
export function makeEngine(
  name: string,
  capabilities: EngineCapabilities,
  store: EngineStore,
  takeToken?: TakeToken,
): Engine {
  let isTaken = false;
  const engine: BackendEngine & { readonly [STORE]: EngineStore } = {
    name,
    capabilities: Object.freeze({ ...capabilities }),
    [STORE]: store,
    [BACKEND]: (options) => {
      const config = readEngineOptions(name, capabilities, options, takeToken);
      if (isTaken) {
        throw wrongType('this engine has a cache already; make one for each');
      }
      takeToken?.(options.token);
      isTaken = true;
      return { backend: new EngineBackend(name, capabilities, store), config };
    },
  };
  return Object.freeze(engine);
}

/**
 * Returns the checked options.
 * @throws {CacheError} `ERR_CACHE_UNSUPPORTED`: what this engine cannot do.
 */
function readEngineOptions<V>(
  name: string,
  capabilities: EngineCapabilities,
  options: EngineOptions<V>,
  takeToken: TakeToken | undefined,
): CacheConfig<V> {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  const foreign = given.find(([option]) => OF_NODES.includes(option))?.[0];
  if (foreign !== undefined) {
    throw lacking(name, `the option '${foreign}'`);
  }
  checkNames(options, NAMES);
  if (options.token !== undefined && takeToken === undefined) {
    throw lacking(name, "the option 'token' of the cache; its own credentials are its options");
  }
  if (options.near !== undefined && !capabilities.watch) {
    throw lacking(name, "the option 'near', for it does not tell of changes");
  }
  const { defaultTtl = '5m', timeout = '1s' } = options;
  return {
    defaultTtl: readTtl(defaultTtl, 'defaultTtl', capabilities.maxTtlMs),
    maxTtl: capabilities.maxTtlMs,
    canCompare: capabilities.compareAndSet,
    timeout: finite(timeout, 'timeout'),
    near: readMethods(options.near, 'near', ['get', 'set', 'delete', 'clear'], 'a TTLCache'),
    codec: readMethods(options.codec, 'codec', ['encode', 'decode'], '{ encode, decode }'),
  };
}

function lacking(name: string, what: string): CacheError {
  return new CacheError('ERR_CACHE_UNSUPPORTED', `the engine '${name}' has no use for ${what}`);
}
