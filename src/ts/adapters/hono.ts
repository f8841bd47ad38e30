/**
 * A response cache for a Hono app; the shared logic is in `origin.ts`. On a miss it calls `next`.
 * Outer middleware may then still set cookies and caching fields, and Hono has no hook for the end
 * of a request. So `app.fetch` is wrapped, and its final response determines what is stored.
 */

import { warnOnce } from '../base/warning.js';
import {
  BodyCopy,
  lookUp,
  skipStoring,
  discard,
  invalidate,
  isReplaceable,
  isWrite,
  BACKGROUND_HEADER,
  storeResponse,
  type Execution,
  type HandlerRun,
  type ResponseCacheLike,
} from './origin.js';
import { earlyForCache, fromCache, headersOf, kindOf, type HandlerResponse } from './own-fields.js';

export type { ResponseCacheLike };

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

/** The part of a Hono app that the middleware uses. */
export interface HonoApp {
  fetch(request: Request, env?: never, executionCtx?: never): Response | Promise<Response>;
}

/** A Hono middleware. */
export type HonoMiddleware = (
  context: HonoContext,
  next: () => Promise<void>,
) => Promise<Response | void>;

/** The further properties that Hono's own contexts have. */
interface Context extends HonoContext {
  readonly req: { raw: Request; readonly routeIndex?: number };
  readonly finalized?: boolean;
}

/** The `env` of `@hono/node-server`. */
interface NodeBindings {
  readonly outgoing?: {
    readonly headersSent: boolean;
    getHeaders?(): Parameters<typeof headersOf>[0];
  };
}

/** A call of `app.fetch`. */
interface Call {
  readonly name: string;
  isOver?: boolean;
  /** Takes the app's response, or nothing if it throws. Resolves with the response to send. */
  finish?: (response?: Response) => Promise<Response | undefined>;
}

/** Returns the call of `app.fetch` that a request belongs to. */
type CallOf = (request: Request) => Call | undefined;

/** The limit on open calls tracked by URL. It is needed because calls that workerd cancels leak. */
const OPEN_CALLS_MAX = 1_000;

/** How many bytes of a body that is being stored are read before the client asks for them. */
const AHEAD_BYTES = 1 << 20;

/** The apps whose `fetch` is wrapped. */
const watched = new WeakMap<HonoApp, CallOf>();

/** Requests that a cache already handles. A second cache would wait for the first, so it skips. */
const taken = new WeakSet<HonoContext>();

/**
 * Returns a middleware that answers GET and HEAD requests from `cache`.
 *
 * ```ts
 * const app = new Hono();
 * app.use(responseCache(app, createCache({ shared: true, storage: 'memory' })));
 * ```
 *
 * `app` is the outermost app, even if a mounted one uses the middleware. Its `fetch` is wrapped, so
 * give that to a server after this call. `Cache-Control` of a response determines whether it is
 * stored. Set `shared: true` if the cache serves more than one user. Middleware that was added
 * before this one runs for each request, and its fields, such as cookies and CORS headers, are not
 * stored. Middleware that was added later does not run for stored responses. The cache gets
 * `executionCtx`, if the platform has one, for its work after the response.
 */
export function responseCache(app: HonoApp, cache: ResponseCacheLike): HonoMiddleware {
  const callOf = watched.get(app) ?? watch(app);
  return async (context: Context, next) => {
    const { raw } = context.req;
    const execution = executionOf(context);
    if (isWrite(raw.method)) {
      await next();
      if (context.finalized !== false) {
        report(context, await invalidate(cache, raw, context.res, execution));
      }
      return;
    }
    if (!/^(GET|HEAD)$/.test(raw.method) || raw.headers.has('upgrade') || taken.has(context)) {
      return next();
    }
    taken.add(context);
    const [call, isFirst] = [callOf(raw), !context.req.routeIndex];
    const send = async (own: Request): Promise<void> =>
      discard((await app.fetch(own, context.env as never, execution as never)).body);
    // Drops the client's signal: a disconnect must not abort shared requests or revalidation.
    const request = new Request(raw, { signal: new AbortController().signal });
    const found = await lookUp(cache, request, { send, execution });
    const before = new Headers(context.body?.(null).headers);
    if (!('respond' in found)) {
      serve(context, found, fromCache(found, before));
      return;
    }
    await runHandler(context, next, found);
    await conclude(context, found, before, { call, isFirst });
  };
}

/** Wraps `app.fetch` to detect when a GET request has its final response. */
function watch(app: HonoApp): CallOf {
  const calls = new WeakMap<Request, Call>();
  const open = new Set<Call>();
  const fetch = app.fetch.bind(app);
  const nameOf = ({ url, headers }: Request): string => `${url} ${headers.get(BACKGROUND_HEADER)}`;
  const end = async (call: Call, answering: Promise<Response>): Promise<Response> => {
    const response = await answering.catch(() => undefined);
    call.isOver = true;
    open.delete(call);
    return (await call.finish?.(response)) ?? answering;
  };
  app.fetch = (request, ...rest) => {
    if (request.method !== 'GET') {
      return fetch(request, ...rest);
    }
    const call = { name: nameOf(request) };
    calls.set(request, call);
    if (open.add(call).size > OPEN_CALLS_MAX) {
      open.delete(open.values().next().value!);
    }
    const answering = fetch(request, ...rest);
    if ('then' in answering) {
      return end(call, answering);
    }
    open.delete(call);
    return answering;
  };
  const callOf: CallOf = (request) => {
    // Middleware may have replaced the request. Needs a unique match: a wrong call could deadlock.
    const [known, wanted] = [calls.get(request), nameOf(request)];
    const found = known ? [known] : [...open].filter(({ name }) => name === wanted);
    return found.length === 1 ? found[0] : undefined;
  };
  watched.set(app, callOf);
  return callOf;
}

/** Calls `next` with the cache's conditional fields, which outer middleware does not see. */
async function runHandler(
  { req }: Context,
  next: () => Promise<void>,
  run: HandlerRun,
): Promise<void> {
  const { raw } = req;
  const isChanged = run.conditions.length > 0;
  try {
    if (isChanged) {
      req.raw = new Request(raw, { headers: new Headers(raw.headers) });
      for (const [name, value] of run.conditions) {
        req.raw.headers.set(name, value);
      }
    }
    await next();
  } catch (error) {
    skipStoring(run, 500);
    throw error;
  } finally {
    if (isChanged) {
      req.raw = raw;
    }
  }
}

/** Passes the handler's response to the cache, now or when the app has finished with it. */
async function conclude(
  context: Context,
  run: HandlerRun,
  before: Headers,
  { call, isFirst }: { call: Call | undefined; isFirst: boolean },
): Promise<void> {
  // `isOver` is set if middleware responded without waiting for the handler, as on a timeout.
  if (context.finalized === false || call?.isOver === true || !canCopy(context.res)) {
    skipStoring(run, 500);
    return;
  }
  const { res, req } = context;
  if (isReplaceable(run, res.status) || req.raw.method === 'HEAD') {
    run.respond(earlyForCache({ status: res.status, headers: res.headers, before }));
    const answer = await run.answer;
    if (answer === undefined || answer.status === res.status) {
      report(context, answer?.headers.get('cache-status'));
    } else {
      res.body?.cancel().catch(() => undefined);
      serve(context, answer, fromCache(answer, before, res));
    }
    return;
  }
  if (call !== undefined && call.finish === undefined) {
    call.finish = prepare(context, run, before);
  } else if (isFirst) {
    // No middleware is left to change the response.
    const finish = prepare(context, run, before);
    await finish(context.res);
  } else {
    warnOnce(
      'responseCache cannot see the end of a request, so it runs the handler again to store its ' +
        'response. Give it the outermost app before you use `app.fetch`; do not replace `req.raw`',
    );
    const control = res.headers.get('cache-control') ?? '';
    if (run.repeat && /max-?age/i.test(control) && !/private|no-store/i.test(control)) {
      run.repeat();
    } else {
      skipStoring(run);
    }
  }
}

/** Starts copying the response body. Returns a function that passes the response to the cache. */
function prepare(context: Context, run: HandlerRun, before: Headers): NonNullable<Call['finish']> {
  const copy = new BodyCopy(run);
  // In this order: `@hono/node-server` adds a default type when fields or body are first accessed.
  const [{ status }, , source] = [context.res, context.res.headers, context.res.body];
  const fields = new Headers(context.res.headers);
  const kind = source === null ? 'none' : 'bytes';
  const made: HandlerResponse = { status, headers: fields, before, body: copy.stream, kind };
  const copying = source && copy.of(source);
  if (copying === null) {
    copy.end(true);
  } else {
    replace(context, new Response(copying, context.res));
  }
  return async (sent) => {
    const { outgoing } = Object(context.env) as NodeBindings;
    if (sent !== context.res || !canCopy(sent) || (run.answer && outgoing?.headersSent)) {
      skipStoring(run);
      copy.end(false);
      return undefined;
    }
    const direct = outgoing?.getHeaders?.() ?? {};
    // A background request shares `outgoing` with a client, so only its cookies are used.
    const headers = headersOf(run.answer ? direct : { 'set-cookie': direct['set-cookie'] });
    sent.headers.forEach((value, name) => {
      headers.append(name, value);
    });
    const cacheStatus = await storeResponse(run, made, { status: sent.status, headers });
    let body: ReadableStream<Uint8Array> | null = sent.body;
    if (body === null) {
      copy.end(false);
    } else if (copy.stream.locked) {
      // If middleware has replaced the body, the copy never completes, so it is aborted here.
      const flush = (): void => {
        copy.end(false);
      };
      const ahead = { highWaterMark: AHEAD_BYTES, size: (chunk: Uint8Array) => chunk.length };
      body = body.pipeThrough(new TransformStream({ flush }, undefined, ahead));
    } else if (body === copying && run.answer !== undefined && !source!.locked) {
      // Sends the original stream, so that the platform can determine its length.
      body = source;
    }
    replace(context, new Response(body, sent));
    report(context, cacheStatus);
    return context.res;
  };
}

/** Answers with a response of the cache. */
function serve(context: Context, response: Response, headers: Headers): void {
  const { status, statusText } = response;
  const body = kindOf(response) === 'none' ? null : response.body;
  if (body === null) {
    response.body?.cancel().catch(() => undefined);
  }
  replace(context, new Response(body, { status, statusText, headers }));
}

/** Adds `Cache-Status` to the context's response. */
function report(context: Context, cacheStatus: string | null | undefined): void {
  if (!cacheStatus) {
    return;
  }
  try {
    context.res.headers.set('cache-status', cacheStatus);
  } catch {
    // The fields of a response from `fetch` are immutable.
    replace(context, new Response(context.res.body, context.res));
    context.res.headers.set('cache-status', cacheStatus);
  }
}

/** Whether a response can be copied. The response to an upgrade cannot. */
function canCopy({ status }: Response): boolean {
  return status >= 200 && status < 600;
}

function replace(context: Context, response: Response): void {
  // Otherwise Hono copies the fields of the old response over those of the new one.
  context.res = undefined as never;
  context.res = response;
}

function executionOf(context: HonoContext): Execution | undefined {
  try {
    return context.executionCtx as Execution;
  } catch {
    return undefined;
  }
}
