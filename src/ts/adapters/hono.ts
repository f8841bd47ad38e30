/**
 * A response cache for a Hono app. The cache sends its own requests to the app, as to an origin:
 * conditional ones, one for many clients, or one in the background to renew a stale response. The
 * middleware passes these on. Fields that outer middleware adds to their responses are not stored;
 * each client gets those of its own request.
 */

import { dropOwn, namesOf } from './own-fields.js';

/** A response cache: the result of `createCache` of `tidecache/http`. */
export interface ResponseCacheLike {
  fetch(
    network: (input: Request | string | URL) => Promise<Response>,
  ): (input: Request, init?: undefined, context?: Execution) => Promise<Response>;
}

/** The part of a platform's execution context that keeps a request alive. */
interface Execution {
  waitUntil?(work: Promise<unknown>): void;
}

/** The part of a Hono context that the middleware uses. */
export interface HonoContext {
  readonly req: { readonly raw: Request };
  readonly env: unknown;
  /** Throws on platforms without one. */
  readonly executionCtx: unknown;
  res: Response;
  /** Returns a response with the fields that were set so far. */
  body?(data: null): Response;
}

/** The response fields before and after the handlers that the cache covers. */
type Moments = readonly [before: Headers, after: Headers];

/** The part of a Hono app that the middleware uses. */
export interface HonoApp {
  fetch(request: Request, env?: never, executionCtx?: never): Response | Promise<Response>;
}

/** A Hono middleware. */
export type HonoMiddleware = (
  context: HonoContext,
  next: () => Promise<void>,
) => Promise<Response | void>;

/**
 * Returns a middleware that answers from `cache`, which gets missing responses from `app`.
 *
 * ```ts
 * const app = new Hono();
 * app.use(responseCache(app, createCache({ shared: true, storage: 'memory' })));
 * ```
 *
 * `app` is the outermost app, even if a mounted one uses the middleware. `Cache-Control` of a
 * response determines whether it is stored. Set `shared: true` if the cache serves more than one
 * user. Middleware that was added before this one runs for each request, and again for each request
 * of the cache. Its fields, such as cookies and CORS headers, are not stored. Middleware that was
 * added later does not run for stored responses. The cache gets `executionCtx`, if the platform has
 * one, for its work after the response.
 */
export function responseCache(app: HonoApp, cache: ResponseCacheLike): HonoMiddleware {
  const passing = new WeakMap<Request, Moments | undefined>();
  return async (context, next) => {
    const request = context.req.raw;
    if (passing.has(request)) {
      const before = context.body?.(null).headers ?? new Headers();
      await next();
      passing.set(request, [before, new Headers(context.res.headers)]);
      return undefined;
    }
    const execution = executionOf(context);
    const ask = async (input: Request | string | URL): Promise<Response> => {
      const own = new Request(input);
      passing.set(own, undefined);
      const said = await app.fetch(own, context.env as never, execution as never);
      const moments = passing.get(own);
      // A response to an upgrade cannot be copied.
      if (moments === undefined || said.status < 200) {
        return said;
      }
      const response = new Response(said.body, said);
      dropOwn(response.headers, ...moments);
      return response;
    };
    return withOwn(await cache.fetch(ask)(request, undefined, execution), context.res.headers);
  };
}

/**
 * Returns a response with the cookies and the `Vary` that were already set for this request. Hono
 * then adds the fields of `own`, which would replace those of the response, so these are removed
 * from `own`.
 */
function withOwn(response: Response, own: Headers): Response {
  if (response.status < 200) {
    return response;
  }
  const made = new Response(response.body, response);
  const vary = own.get('vary');
  for (const cookie of own.getSetCookie()) {
    made.headers.append('set-cookie', cookie);
  }
  if (vary !== null && made.headers.get('vary') !== vary) {
    made.headers.append('vary', vary);
  }
  for (const name of ['set-cookie', ...namesOf(made.headers)]) {
    own.delete(name);
  }
  return made;
}

function executionOf(context: HonoContext): Execution | undefined {
  try {
    return context.executionCtx as Execution;
  } catch {
    return undefined;
  }
}
