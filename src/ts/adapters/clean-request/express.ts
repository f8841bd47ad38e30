/** `cleanRequest` and `keepCookies` for Express. */

import type { NodeRequestLike } from '../written-head.js';
import { Cleaner, isCleanable, warnOfEarlierCode, type CleanRequestOptions } from './cleaner.js';
import { checkUnparsed, filtersOf } from './cookies.js';
import { cleanFields, cleanTarget, filterCookies, isCleaned } from './node-request.js';

interface Layer {
  readonly name: string;
  readonly handle: unknown;
  readonly route?: unknown;
  /** Those of the last match, in the versions where `match` returns a boolean. */
  readonly params?: object;
  match(path: string): boolean | { readonly params: object };
}

interface Router {
  readonly stack?: readonly Layer[];
  /** The callbacks of `app.param`, by name. */
  readonly params?: object;
}

/** An app of Express. In version 4, `router` throws. */
interface App {
  readonly parent?: unknown;
  readonly _router?: Router;
  readonly router?: Router;
  get(setting: string): unknown;
}

/** The further properties of a request. Outside Express it lacks the optional ones. */
interface Request extends NodeRequestLike {
  readonly method: string;
  readonly socket: NodeRequestLike['socket'] & {
    readonly server?: { listeners(event: 'request'): unknown[] };
  };
  url: string;
  readonly originalUrl?: string;
  readonly app?: App;
  readonly route?: unknown;
  query?: unknown;
}

/** Tracers wrap each middleware, and copy its enumerable properties to the wrapper. */
interface Filter {
  readonly tidecacheFilter?: { readonly middleware: unknown; readonly isCleaner: boolean };
}

/** A target whose path is all that precedes its `?`. Express parses any other in its own way. */
const PLAIN = /^\/[^#\s]*$/;

/** The middleware with which Express 4 begins. */
const OF_EXPRESS_4 = ['query', 'expressInit'];

/**
 * Returns a middleware that removes from GET and HEAD requests what differs between visitors, so
 * that they share cached responses. Neither the cache nor your app sees what it removes.
 *
 * ```ts
 * import express from 'express';
 * import { cleanRequest } from 'tidecache/express';
 *
 * express().use('/products', cleanRequest({ cookies: ['connect.sid'] }));
 * ```
 *
 * It removes the cookies that you do not list, click ids, `User-Agent`, client hints, `Referer`,
 * and the visitor's language, country and city. Reading one of the last three throws an error that
 * names the option to pass. Once the response has ended, loggers can read the headers by name
 * again. The visitor's address and unknown headers stay. All browsers get the same `Accept`.
 *
 * Make it the first middleware for its paths, in an app that the server calls directly.
 * Anywhere else, other code may have read the request, so it does nothing and logs a warning. If a
 * request passes several, only the first applies.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT` if `cookies` is missing or an option is wrong.
 */
export function cleanRequest(
  options: CleanRequestOptions,
): (request: NodeRequestLike, response: unknown, next: () => void) => void {
  const cleaner = new Cleaner(options);
  const middleware: ReturnType<typeof cleanRequest> = (given, response, next) => {
    const request = given as Request;
    if (isCleanable(request.method, request.headers['upgrade']) && !isCleaned(request)) {
      if (isFirst(middleware, request)) {
        cleanFields(cleaner, request, response);
        cleanQuery(cleaner, request);
      } else {
        warnOfEarlierCode();
      }
    }
    next();
  };
  return Object.assign(middleware, { tidecacheFilter: { middleware, isCleaner: true } });
}

function cleanQuery(cleaner: Cleaner, request: Request): void {
  const { url } = request;
  cleanTarget(cleaner, request);
  if (request.url !== url && Object.hasOwn(request, 'query')) {
    // Express 4 has parsed the old one already.
    const parse = request.app!.get('query parser fn') as (query: string) => unknown;
    request.query = parse(/\?([^#]*)/.exec(request.url)?.[1] ?? '');
  }
}

/**
 * Returns a middleware that removes all cookies from a request except those in `names`,
 * so that `routeCache` treats a visitor who has only other cookies as anonymous. Prefer
 * `cleanRequest`, which also removes click ids and the headers that differ between visitors.
 *
 * ```ts
 * import express from 'express';
 * import { keepCookies } from 'tidecache/express';
 *
 * express().use(keepCookies(['connect.sid', 'cart']));
 * ```
 *
 * List every cookie that your server reads. A name also covers longer ones, such as `cart.sig`,
 * and those with the prefix `__Secure-` or `__Host-`. End it with `=` to rule out longer ones.
 *
 * Make it the first middleware of an Express app that gets its requests straight from the server.
 * Anywhere else, also in Koa, other code may have read a cookie. There it removes only
 * `analyticsCookies`, and throws for a request that already has `cookies` or `session`.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `names` is not an array of non-empty strings.
 */
export function keepCookies(
  names: readonly string[],
): (request: NodeRequestLike, response: unknown, next: () => void) => void {
  const { first, late } = filtersOf(names);
  // An app may rewrite a request and route it again, after its cookies were filtered and parsed.
  const filtered = new WeakSet<NodeRequestLike>();
  const middleware: ReturnType<typeof keepCookies> = (request, _, next) => {
    if (!filtered.has(request)) {
      checkUnparsed(request);
      filtered.add(request);
    }
    filterCookies(request, isFirst(middleware, request as Request) ? first : late);
    next();
  };
  return Object.assign(middleware, { tidecacheFilter: { middleware, isCleaner: false } });
}

/** Whether a middleware is known to be the first code of the program that sees a request. */
function isFirst(middleware: unknown, request: Request): boolean {
  const { app, socket, route, originalUrl: target = '/' } = request;
  const listener = (socket as Request['socket'] | undefined)?.server?.listeners('request')[0];
  if (app === undefined || app.parent !== undefined || (listener ?? app) !== app) {
    return false;
  }
  const queryAt = target.indexOf('?');
  const path = queryAt === -1 ? target : target.slice(0, queryAt);
  const mayHaveRun = (layer: Layer): boolean =>
    // Express sets `route` before it calls one.
    layer.route === undefined ? !!layer.match(path) || !PLAIN.test(target) : route !== undefined;
  const { stack = [], params = {} } = app._router ?? app.router ?? {};
  for (const layer of stack) {
    const filter = (layer.handle as Filter | undefined)?.tidecacheFilter;
    // An app may also use the same middleware further down, for other paths.
    const match = filter !== undefined && layer.match(path);
    if (match) {
      // The callbacks of `app.param` run before a middleware whose path has that parameter.
      const names = Object.keys((match === true ? layer : match).params ?? {});
      if (names.some((name) => Object.hasOwn(params, name))) {
        return false;
      }
      if (filter.middleware === middleware) {
        return true;
      }
    }
    if (filter?.isCleaner !== true && !OF_EXPRESS_4.includes(layer.name) && mayHaveRun(layer)) {
      return false;
    }
  }
  return false;
}
