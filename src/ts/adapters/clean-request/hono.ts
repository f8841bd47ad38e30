/** `cleanRequest` and `keepCookies` for Hono. */

import { CLEANED } from '../../base/symbols.js';
import { copyRequest } from '../../http/rules/copy-request.js';
import { incomingOf, isOfClient, outgoingOf, type HonoContext } from '../hono-context.js';
import { interceptCopies, interceptRequestIp, netlifyOf, nodeOfSrvx } from '../hono-reads.js';
import { interceptLookups } from '../intercept.js';
import { changeEventFields, changeEventQuery, eventIn } from '../lambda-event.js';
import {
  Cleaner,
  isCleanable,
  refuseRead,
  warnOfEarlierCode,
  type CleanRequestOptions,
  type FieldChanges,
} from './cleaner.js';
import { filtersOf, isFromExpress, notFirst, type CookieFilter } from './cookies.js';
import { guardFields } from './guard.js';
import { OF_CLOUDFLARE } from './names.js';
import {
  cleanFields,
  cleanTarget,
  filterCookies,
  isCleaned,
  type NodeMessage,
} from './node-request.js';

/** The request of a context. */
interface Req {
  raw: Request;
  readonly routeIndex?: number;
}

/** A handler of a route. A tracer's wrapper has the properties of the function inside it. */
interface Handler {
  readonly tidecacheFilter?: unknown;
  /** The function that `app.route` has wrapped. */
  readonly __COMPOSED_HANDLER?: Handler;
}

/** The result of Hono's router, whose first item has the first handler. */
type Matches = readonly [matches?: readonly [first?: readonly [route?: readonly [Handler?]]]];

/** The field that says the same as Netlify's `context.geo`. */
const NETLIFY_GEO = 'x-nf-geo';

/** What a copy of a request takes from the original. All but the first are those of srvx. */
const FORWARDED = ['signal', 'runtime', 'context', 'waitUntil', 'ip'];

/**
 * Returns a middleware that removes from GET and HEAD requests what differs between visitors, so
 * that they share cached responses. Neither the cache nor your app sees what it removes.
 *
 * ```ts
 * import { cleanRequest } from 'tidecache/hono';
 *
 * new Hono().use('/products/*', cleanRequest({ cookies: ['session'] }));
 * ```
 *
 * It removes the cookies that you do not list, click ids, `User-Agent`, client hints, `Referer`,
 * and the visitor's language, country and city. Reading one of the last three throws an error that
 * names the option to pass, also in Cloudflare's `request.cf` and Netlify's `context.geo`. The
 * visitor's address and unknown headers stay. All browsers get the same `Accept`.
 *
 * Make it the first middleware of the outermost app. After or inside other middleware, and inside
 * Express, it does nothing and logs a warning. It does not notice a function around `app.fetch`, or
 * a `mount` outside Node. If such code reads a cookie that is then removed, that user's response is
 * shared with everybody. The same holds for a copy of the request in `env`, except on Node, AWS
 * Lambda, Netlify and Cloudflare Pages. The `next()` of the last two forwards the original request,
 * so pass it `context.req.raw`.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT` if `cookies` is missing or an option is wrong.
 */
export function cleanRequest(
  options: CleanRequestOptions,
): (context: HonoContext, next: () => Promise<void>) => Promise<void> {
  const cleaner = new Cleaner(options);
  const middleware: ReturnType<typeof cleanRequest> = async (context, next) => {
    const { raw } = context.req;
    if (!isCleaned(raw) && isCleanable(raw.method, raw.headers.get('upgrade'))) {
      if (isFirst(middleware, context)) {
        clean(cleaner, context);
      } else {
        warnOfEarlierCode();
      }
    }
    await next();
  };
  return Object.assign(middleware, { tidecacheFilter: middleware });
}

function isFirst(middleware: unknown, context: HonoContext): boolean {
  const incoming = incomingOf(context);
  // Below `mount`, the URL is not the one that Node got.
  const isOutermost = incoming === undefined || (!isFromExpress(incoming) && isOfClient(context));
  return (
    ((context.req as Req).routeIndex ?? 0) === 0 &&
    isOutermost &&
    isFirstHandler(middleware, context)
  );
}

/** The key of the router's result. Each copy of Hono has its own. */
let matchesKey: symbol | undefined;

/** A function around a middleware, such as `every` of `hono/combine`, has the same `routeIndex`. */
function isFirstHandler(middleware: unknown, { req }: HonoContext): boolean {
  // Only `hono/route` has the key of the router's result.
  if (matchesKey === undefined || !(matchesKey in req)) {
    const keys = Object.getOwnPropertySymbols(Object.getPrototypeOf(req));
    matchesKey = keys.find((key) => Array.isArray(Reflect.get(req, key)));
  }
  const result: unknown = matchesKey && Reflect.get(req, matchesKey);
  let handler = (result as Matches | undefined)?.[0]?.[0]?.[0]?.[0];
  while (handler?.__COMPOSED_HANDLER !== undefined) {
    handler = handler.__COMPOSED_HANDLER;
  }
  return handler?.tidecacheFilter === middleware;
}

function clean(cleaner: Cleaner, context: HonoContext): void {
  const req: Req = context.req;
  const original = req.raw;
  const ofSrvx = nodeOfSrvx(original);
  const incoming = (incomingOf(context) ?? ofSrvx?.req) as NodeMessage | undefined;
  const isNew = incoming !== undefined && !isCleaned(incoming);
  // First, since servers on Node build the `Headers` from it at their first use.
  if (isNew) {
    cleanFields(cleaner, incoming, outgoingOf(context) ?? ofSrvx?.res);
  }
  const fields = Object.create(null) as Record<string, string>;
  original.headers.forEach((value, name) => (fields[name] = value));
  const changes = cleaner.changesOf(fields);
  const url = cleaner.cleanUrl(original.url);
  if (url !== original.url || !tryToChange(original.headers, changes)) {
    const copy = copyOf(original, url, incoming === undefined ? original.redirect : 'follow');
    tryToChange(copy.headers, changes);
    req.raw = copy;
    // Bun knows only the address of its own request.
    interceptRequestIp(context, (request) => (request === copy ? original : request));
  }
  Object.defineProperty(req.raw, CLEANED, { value: original });
  interceptLookups(req.raw.headers, (name, result) => {
    const isAbsent = result === null || result === false;
    if (isAbsent && cleaner.forbids(name)) {
      refuseRead(name);
    }
  });
  interceptCopies(req, (copy) => {
    guardFields(cleaner, copy);
  });
  hideLocation(cleaner, original, req.raw);
  cleanEnv(cleaner, context, original);
  if (isNew) {
    cleanTarget(cleaner, incoming);
  }
  const event = eventIn(context.env);
  if (event !== undefined) {
    changeEventFields(event, changes);
    changeEventQuery(event, cleaner.cleanUrl);
  }
}

/** Returns false if the fields are immutable, as on Deno and workerd. */
function tryToChange(headers: Headers, changes: FieldChanges): boolean {
  try {
    for (const [name, value] of changes) {
      if (value === '') {
        headers.delete(name);
      } else {
        headers.set(name, value);
      }
    }
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns a copy of a GET or HEAD request with another URL. Servers on Node have the default
 * `redirect`, and would build a whole `Request` to say so.
 */
function copyOf(original: Request, url: string, redirect: Request['redirect']): Request {
  const headers: [string, string][] = [];
  original.headers.forEach((value, name) => headers.push([name, value]));
  const copy = new Request(url, { method: original.method, headers, redirect });
  // Frameworks such as Astro keep their state under registered symbols.
  const symbols = Object.getOwnPropertySymbols(original).filter((it) => Symbol.keyFor(it));
  for (const name of [...FORWARDED, ...symbols].filter((it) => it in original)) {
    const get = (): unknown => Reflect.get(original, name);
    const set = (value: unknown): unknown => Reflect.set(original, name, value);
    Object.defineProperty(copy, name, { configurable: true, get, set });
  }
  return copy;
}

/** Hides the removed headers and parameters in the `env` of Netlify and Cloudflare Pages. */
function cleanEnv(cleaner: Cleaner, { env, req }: HonoContext, original: Request): void {
  const { raw } = req;
  const ofPages = (env as { eventContext?: { request?: Request } } | undefined)?.eventContext;
  if (ofPages?.request === original) {
    Reflect.set(ofPages, 'request', raw);
  }
  const netlify = netlifyOf(env);
  if (netlify === undefined) {
    return;
  }
  if (cleaner.forbids(NETLIFY_GEO)) {
    Reflect.defineProperty(netlify, 'geo', {
      enumerable: false,
      get: () => refuseRead(NETLIFY_GEO),
    });
  }
  if (raw.url !== original.url) {
    Reflect.set(netlify, 'url', new URL(raw.url));
  }
  const { cookies } = netlify;
  const get = cookies.get.bind(cookies);
  const isKept = (name: string): boolean =>
    (raw.headers.get('cookie') ?? '').split('; ').some((it) => it.startsWith(`${name}=`));
  const getKept = (name: string): string | undefined => (isKept(name) ? get(name) : undefined);
  cookies.get = getKept;
}

/** Gives a request the `cf` of Cloudflare, without what the fields no longer say. */
function hideLocation(cleaner: Cleaner, original: Request, request: Request): void {
  const { cf } = original as { cf?: object };
  if (cf === undefined) {
    return;
  }
  const value = { ...cf };
  for (const [name, field] of Object.entries(OF_CLOUDFLARE)) {
    if (cleaner.forbids(field)) {
      Object.defineProperty(value, name, { enumerable: false, get: () => refuseRead(field) });
    }
  }
  Object.defineProperty(request, 'cf', { value, configurable: true });
}

/**
 * Returns a middleware that removes all cookies from a request except those in `names`,
 * so that `routeCache` treats a visitor who has only other cookies as anonymous. Prefer
 * `cleanRequest`, which also removes click ids and the headers that differ between visitors.
 *
 * ```ts
 * import { keepCookies } from 'tidecache/hono';
 *
 * new Hono().use(keepCookies(['session', 'cart']));
 * ```
 *
 * List every cookie that your server reads. A name also covers longer ones, such as `cart.sig`,
 * and those with the prefix `__Secure-` or `__Host-`. End it with `=` to rule out longer ones.
 *
 * It throws if other middleware of its app has run. Inside Express or another middleware, it
 * removes only `analyticsCookies`. It does not notice a wrapper of `app.fetch` or an app that
 * mounts this one. If those read a cookie that it removes, that user's response is shared.
 *
 * A request with `Upgrade` keeps all its cookies, and is never cached.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: `names` is not an array of non-empty strings.
 */
export function keepCookies(
  names: readonly string[],
): (context: HonoContext, next: () => Promise<void>) => Promise<void> {
  const { first, late } = filtersOf(names);
  const middleware: ReturnType<typeof keepCookies> = async (context, next) => {
    const req: Req = context.req;
    if ((req.routeIndex ?? 0) > 0) {
      throw notFirst();
    }
    // WebSockets need the original request.
    if (!req.raw.headers.get('upgrade')) {
      const incoming = (context.env as { incoming?: unknown } | undefined)?.incoming;
      const isLate = isFromExpress(incoming) || !isFirstHandler(middleware, context);
      const filter = isLate ? late : first;
      req.raw = filterRequest(req.raw, filter);
      filterReceived(context, filter);
    }
    await next();
  };
  return Object.assign(middleware, { tidecacheFilter: middleware });
}

/** Filters the cookies of a request. Returns it, or a copy if its headers are immutable. */
function filterRequest(original: Request, filter: CookieFilter): Request {
  const header = original.headers.get('cookie');
  if (header === null) {
    return original;
  }
  let request = original;
  try {
    request.headers.delete('cookie');
  } catch {
    request = copyRequest(original);
    request.headers.delete('cookie');
  }
  const kept = filter(header);
  if (kept !== '') {
    request.headers.set('cookie', kept);
  }
  return request;
}

/** Filters the cookies of Node's request or Lambda's event, from which Hono's request was made. */
function filterReceived(context: HonoContext, filter: CookieFilter): void {
  const incoming = incomingOf(context) as NodeMessage | undefined;
  const event = eventIn(context.env);
  if (incoming !== undefined) {
    filterCookies(incoming, filter);
  } else if (event !== undefined) {
    changeEventFields(event, new Map([['cookie', context.req.raw.headers.get('cookie') ?? '']]));
  }
}
