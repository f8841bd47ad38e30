/** The entry `tidecache/hono`. */

export { routeCache, type HonoRouteContext } from '../adapters/hono-routes.js';
export { responseCache } from '../adapters/hono.js';
export type { HonoApp, HonoContext, HonoMiddleware, ResponseCacheLike } from '../adapters/hono.js';
export type { RouteCacheOptions, RouteStore } from '../adapters/page-cache.js';
