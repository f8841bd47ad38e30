/** The exports that need no rules of the standard: all of `tidecache/http/lite`. */

export { CacheError } from '../../base/errors.js';
export { createCache, HttpCache } from './http-cache.js';
export type { HandlerOptions } from './http-cache.js';
export { registerRoute, route } from './routes.js';
export type { Route } from './routes.js';
export {
  CacheFirst,
  CacheOnly,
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
