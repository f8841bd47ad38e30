/** The entry `tidecache/fastify`. */

export { routeCache } from '../adapters/fastify-routes.js';
export { responseCache } from '../adapters/fastify.js';
export type {
  FastifyCacheOptions,
  FastifyLike,
  FastifyReplyLike,
  FastifyRequestLike,
} from '../adapters/fastify.js';
export type { RouteCacheOptions, RouteStore } from '../adapters/page-cache.js';
