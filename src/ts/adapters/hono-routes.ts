/** `routeCache` for Hono; the shared logic is in `page-cache.ts`. */

import { FieldMap } from './field-map.js';
import {
  canCopy,
  executionOf,
  headOf,
  initOf,
  outgoingOf,
  replace,
  type HonoContext,
} from './hono.js';
import type { HandlerResponse, Head } from './own-fields.js';
import { PageCache, Run, type RouteCacheOptions, type RouteStore } from './page-cache.js';
import { headOfHit, isEventStream, type Page, type PageRequest } from './pages.js';

/** What `tags` may read of a context, unless its parameter has another type. */
export interface HonoRouteContext extends HonoContext {
  readonly req: {
    readonly raw: Request;
    readonly path: string;
    param(name: string): string | undefined;
    query(name: string): string | undefined;
    header(name: string): string | undefined;
  };
}

/** The further properties that Hono's own contexts have. */
interface Context extends HonoContext {
  readonly finalized?: boolean;
}

/** What one middleware has learned about the middleware before it. */
interface Outer {
  /** Whether that has made a response storable which was not; unknown before the first such. */
  addsLifetime?: boolean;
}

const URL_PARTS = /^(\w+):\/\/([^/?#]*)(.*)$/s;

/**
 * Returns a middleware that keeps the responses of a route in `cache`, and answers GET and HEAD
 * requests from it. With a `DistributedCache`, one handler runs for all processes.
 *
 * ```ts
 * import { routeCache } from 'tidecache/hono';
 *
 * const pages = new TTLCache({ maxSize: 1_000 });
 * const cached = routeCache(pages, { tags: ['teas'], ttl: '5m' });
 * new Hono().get('/teas', cached, (context) => context.json(['Assam']));
 * await pages.invalidateTags('teas');
 * ```
 *
 * Put it after access checks: earlier middleware runs for each request, and its headers are not
 * stored. `Cache-Control` of a response determines whether it is stored. If the cache fails, the
 * handler runs.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: no cache, or a wrong option.
 */
export function routeCache<C extends HonoContext = HonoRouteContext>(
  cache: RouteStore,
  options?: RouteCacheOptions<C>,
): (context: HonoContext, next: () => Promise<void>) => Promise<void> {
  const pages = new PageCache(cache, options);
  const outer: Outer = {};
  return async (context: Context, next) => {
    const asked = requestOf(context);
    const finding = pages.find(context as C, asked);
    const found = finding && (await finding);
    if (found instanceof Run) {
      await runHandler(context, next, found, outer);
    } else if (found === undefined || context.finalized === true) {
      await next();
    } else {
      serve(context, found, headOfHit(found, asked, fieldsOf(context)));
    }
  };
}

function requestOf({ req: { raw }, env }: Context): PageRequest {
  const [, scheme = '', host, path = ''] = URL_PARTS.exec(raw.url) ?? [];
  const headers: Record<string, string | undefined> = { host };
  raw.headers.forEach((value, name) => (headers[name] = value));
  // `app.mount` removes its prefix. A request that the app sends to itself has the client's `env`.
  const first = (env as { incoming?: { url?: string } } | undefined)?.incoming?.url ?? path;
  const target = first === path ? path : `${first} ${path}`;
  return { method: raw.method, scheme, host, target, headers };
}

/** Returns the fields that were set so far. */
const fieldsOf = (context: Context): FieldMap => FieldMap.of(context.body?.(null).headers);

function serve(context: Context, { body, kind }: Page, { status, headers }: Head): void {
  const isEmpty = kind === 'none' || status === 204 || status === 304;
  const init = { status, headers: initOf(headers) };
  replace(context, new Response(isEmpty ? null : (body as BodyInit), init));
}

async function runHandler(
  context: Context,
  next: () => Promise<unknown>,
  run: Run,
  outer: Outer,
): Promise<void> {
  const before = run.isLoading || run.hasFallback ? fieldsOf(context) : undefined;
  const isAnswered = Boolean(context.finalized);
  if (run.isLoading) {
    watchClient(context, run);
  }
  const result = await next().catch((error: unknown) => {
    run.fail('has thrown');
    throw error;
  });
  // Without other middleware or a handler, `next` gives nothing.
  if (isAnswered || result !== context || context.finalized !== true || !canCopy(context.res)) {
    run.abandon();
    return;
  }
  const { status } = context.res;
  if (run.isReplaceable(status)) {
    const page = await run.fallback(status);
    if (page !== undefined) {
      context.res.body?.cancel().catch(() => undefined);
      serve(context, page, headOfHit(page, run.request, before!, status));
    }
  } else if (status >= 500) {
    run.judge(headOf(context.res));
  } else if (run.isLoading) {
    record(
      context,
      run,
      { status, headers: FieldMap.of(context.res.headers), before: before! },
      outer,
    );
  } else {
    whenFinal(context, () => {
      run.judge(sentHead(context));
    });
  }
}

/** Ends the load when the client leaves, since the handler may then cut its body short. */
function watchClient(context: Context, run: Run): void {
  const outgoing = outgoingOf(context) as
    { destroyed?: boolean; once?(event: 'close', listener: () => void): void } | undefined;
  if (outgoing?.once !== undefined) {
    outgoing.once('close', run.abandon);
  } else {
    context.req.raw.signal.addEventListener('abort', run.abandon);
  }
  if (outgoing?.destroyed ?? context.req.raw.signal.aborted) {
    run.abandon();
  }
}

/**
 * Copies the body before outer middleware reads it, and passes it to the run when that has ended.
 * A copy costs more than a small handler, so none is made of a response that will not be stored.
 */
function record(context: Context, run: Run, made: HandlerResponse, outer: Outer): void {
  const { res } = context;
  const isAllowed = run.allows(made);
  const isWanted = isAllowed || (outer.addsLifetime !== false && !isEventStream(made.headers));
  const copy =
    isWanted && !res.bodyUsed && res.body?.locked !== true ? res.clone().body : undefined;
  whenFinal(context, () => {
    const isOwn = outgoingOf(context)?.headersSent !== true;
    const kind = copy === null ? 'none' : 'bytes';
    run.judge(sentHead(context), isOwn ? Object.assign(made, { kind }) : undefined);
    if (!isAllowed) {
      outer.addsLifetime ||= run.isLoading;
    }
    if (copy === undefined) {
      run.abandon();
    } else {
      const reading = read(copy, run).catch(run.abandon);
      (outgoingOf(context) ? undefined : executionOf(context))?.waitUntil?.(
        reading.then(() => run.done),
      );
    }
  });
}

async function read(body: ReadableStream<Uint8Array> | null, run: Run): Promise<void> {
  const reader = body?.getReader();
  // The client's cancellation reaches the handler's stream only if the copy is cancelled too.
  run.onEnd(() => reader?.cancel().catch(() => undefined));
  for (let part = await reader?.read(); part?.done === false; part = await reader!.read()) {
    run.add(part.value);
  }
  run.end();
}

/** Returns the head that the client gets, with the fields that were set on Node's response. */
function sentHead(context: Context): Head {
  const direct = FieldMap.ofNode(outgoingOf(context)?.getHeaders?.() ?? {});
  return { status: context.res.status, headers: direct.appendAll(context.res.headers) };
}

/**
 * Calls `listener` when all middleware has finished, for which Hono has no hook. The Promise of
 * each middleware resolves with the context, and only the app itself reads `finalized` of that
 * result, just before it returns the response. So from here on they resolve with a stand-in.
 */
function whenFinal(context: Context, listener: () => void): void {
  let isFinal = false;
  const get = (_: object, name: string | symbol): unknown => {
    if (name === 'finalized' && !isFinal) {
      isFinal = true;
      listener();
    }
    return name === 'then' ? undefined : Reflect.get(context, name);
  };
  const standIn = new Proxy(context, { get });
  (context as { then?: unknown }).then = (resolve: (result: object) => void): void => {
    resolve(standIn);
  };
}
