/** The exports that all entries of the response cache have in common. */

export { CacheError } from '../../base/errors.js';
export type { Duration } from '../../base/types.js';
export { CachePolicy } from '../rules/cache-policy.js';
export type {
  Evaluation,
  PolicyHeaders,
  PolicyObject,
  PolicyOptions,
  PolicyRequest,
  PolicyResponse,
  Revalidation,
} from '../rules/cache-policy.js';
export { createCache, HttpCache } from './http-cache.js';
export type { HandlerOptions } from './http-cache.js';
export { init } from './init.js';
export { registerRoute, route } from './routes.js';
export type { Route } from './routes.js';
export {
  CacheFirst,
  CacheOnly,
  HttpSemantics,
  NetworkFirst,
  NetworkOnly,
  StaleWhileRevalidate,
  Strategy,
} from './strategies.js';
export type {
  AppShell,
  ByteSize,
  FetchFunction,
  Handler,
  HandlerContext,
  HttpCacheEvent,
  HttpCacheOptions,
  HttpCacheStats,
  HttpEvictionPolicy,
  HttpSemanticsOptions,
  OpaqueOptions,
  Plugin,
  PluginCall,
  PrecacheEntry,
  PrecacheResult,
  PurgeOptions,
  RouteCall,
  RouteHandler,
  RouteHandlerCall,
  RouteMatch,
  StorageOption,
  StrategyOptions,
} from '../rules/types.js';
export { UndiciStore } from '../storage/undici-store.js';
export type {
  UndiciKey,
  UndiciResult,
  UndiciStoreOptions,
  UndiciValue,
} from '../storage/undici-store.js';
