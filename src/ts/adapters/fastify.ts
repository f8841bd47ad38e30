/**
 * A response cache for Fastify routes; the shared logic is in `origin.ts`. It has three hooks:
 *
 * - The last `preHandler` does the lookup, so a client that a hook rejects gets no cached data.
 * - The first `onSend` copies the handler's reply. Later hooks get the same reply on a hit.
 * - The last `onSend` passes that copy to the cache, because all cookies are set by then.
 *
 * The `onSend` hooks are synchronous unless a handler's reply waits for the cache. Otherwise an
 * async hook that refuses a client without `return reply` would no longer stop the request.
 */

import {
  BodyCopy,
  lookUp,
  skipStoring,
  invalidate,
  isReplaceable,
  isWrite,
  BACKGROUND_HEADER,
  storeResponse,
  ownRequests,
  type HandlerRun,
  type ResponseCacheLike,
} from './origin.js';
import {
  earlyForCache,
  fromCache,
  headersOf,
  kindOf,
  namesOf,
  type HandlerResponse,
  type Head,
} from './own-fields.js';

type RequestFields = Record<string, string | string[] | undefined>;

/** The part of a Fastify request that the plugin uses. */
export interface FastifyRequestLike {
  readonly method: string;
  readonly url: string;
  readonly host: string;
  readonly protocol: string;
  readonly headers: RequestFields;
  readonly raw: {
    readonly headers: RequestFields;
    readonly socket: { readonly remoteAddress?: string | undefined; readonly destroyed: boolean };
  };
}

/** The part of a Fastify reply that the plugin uses. */
export interface FastifyReplyLike {
  readonly statusCode: number;
  readonly raw: { once(event: 'close', listener: () => void): unknown };
  code(status: number): unknown;
  getHeaders(): Record<string, number | string | string[] | undefined>;
  header(name: string, value: unknown): unknown;
  removeHeader(name: string): unknown;
  send(body?: unknown): unknown;
}

/** The part of a Fastify app that the plugin uses. */
export interface FastifyLike {
  addHook(name: 'onRoute', hook: (route: { preHandler?: unknown }) => void): unknown;
  addHook(name: 'onRequest', hook: (request: FastifyRequestLike) => Promise<unknown>): unknown;
  addHook(
    name: 'onSend',
    hook: (
      request: FastifyRequestLike,
      reply: FastifyReplyLike,
      payload: unknown,
    ) => Promise<unknown>,
  ): unknown;
  inject(options: {
    method: 'GET';
    url: string;
    headers: Record<string, string>;
    remoteAddress?: string;
  }): PromiseLike<unknown>;
}

/** Options of {@link responseCache}. */
export interface FastifyCacheOptions {
  /** The result of `createCache` of `tidecache/http`. */
  cache: ResponseCacheLike;
}

type Hook = (request: FastifyRequestLike, reply: FastifyReplyLike, payload: unknown) => unknown;

/** The further methods that Fastify's own apps have. */
interface App {
  addHook(name: 'onRoute', hook: (this: App | undefined, route: Route) => void): unknown;
  addHook(name: 'onSend', hook: Hook): unknown;
  after?(work: () => void): unknown;
}

interface Route {
  preHandler?: unknown;
  onSend?: unknown;
}

/** The part of a stream of Node that the plugin uses. */
interface NodeStream {
  prependListener?(event: string, listener: (chunk: unknown) => void): unknown;
  destroy?(): unknown;
}

/** A request whose handler runs. */
interface Miss {
  readonly run: HandlerRun;
  readonly copy: BodyCopy;
  /** The reply's fields before the handler. */
  readonly before: Headers;
  /** The client's values of the request fields that the cache has changed. */
  readonly conditions: RequestFields;
  /** The handler's reply, once there is one. */
  made?: HandlerResponse;
  /** The fields of the reply when it was offered to the cache. */
  offered?: Headers;
}

const misses = new WeakMap<FastifyRequestLike, Miss>();

/** For a hit, the function that puts the stored response into the reply and returns its payload. */
const hits = new WeakMap<FastifyRequestLike, () => unknown>();

/** The pending invalidations of each cache. Lookups wait for them, so that writes need not. */
const removals = new WeakMap<ResponseCacheLike, Promise<unknown>>();

/**
 * A Fastify plugin that answers GET requests from a cache.
 *
 * ```ts
 * await app.register(responseCache, { cache: createCache({ shared: true, storage: 'memory' }) });
 * ```
 *
 * Register it with `await`, before the routes that it shall cache. Hooks before the handler and
 * `onSend` hooks run for each request, also if the cache answers it. `Cache-Control` of a response
 * determines whether it is stored. Set `shared: true` if the cache serves more than one user.
 */
export async function responseCache(
  app: FastifyLike,
  { cache }: FastifyCacheOptions,
): Promise<void> {
  const whole = app as unknown as App;
  const [first, last] = [hookOf(copyReply), hookOf(offerReply)];
  const preHandler = (request: FastifyRequestLike, reply: FastifyReplyLike): Promise<unknown> =>
    serveIfCached(app, cache, request, reply);
  // Fastify has no public way to add a hook before those of earlier plugins.
  const key = Object.getOwnPropertySymbols(app).find((one) => one.description === 'fastify.hooks');
  if (key === undefined) {
    whole.addHook('onSend', first);
  } else {
    (Reflect.get(app, key) as { onSend: Hook[] }).onSend.unshift(first);
  }
  whole.addHook('onRoute', function (route) {
    const append = (): void => {
      route.preHandler = [route.preHandler ?? [], preHandler].flat();
      route.onSend = [route.onSend ?? [], last].flat();
    };
    // After the `onRoute` hooks of later plugins.
    if (this?.after?.(append) === undefined) {
      append();
    }
  });
  if (whole.after === undefined) {
    // An object that only imitates Fastify may not run the `onSend` hooks of routes.
    whole.addHook('onSend', last);
  }
  watchRequests(app, cache);
}

// Makes the hooks apply to the whole app, not only to routes inside the plugin.
Object.assign(responseCache, { [Symbol.for('skip-override')]: true });

/** Adds the hooks for all routes, also for those that are not cached. */
function watchRequests(app: FastifyLike, cache: ResponseCacheLike): void {
  const ended = new WeakSet<FastifyRequestLike>();
  const endWrite: Hook = (request, reply, payload) => {
    const url = isWrite(request.method) && !ended.has(request) ? urlOf(request, false) : undefined;
    if (url !== undefined) {
      ended.add(request);
      const asked = { url, headers: headersOf(request.headers) };
      const earlier = removals.get(cache);
      const removal = invalidate(cache, asked, headOf(reply, payload)).then(() => earlier);
      removals.set(cache, removal);
    }
    return payload;
  };
  app.addHook('onRequest', async (request, reply?: FastifyReplyLike) => {
    const own = ownRequests.get(request.headers[BACKGROUND_HEADER]);
    if (own !== undefined) {
      // `inject` has no option for it.
      Object.assign(request.raw.socket, { encrypted: own.url.startsWith('https:') });
    }
    if (isWrite(request.method) && reply !== undefined) {
      // For a handler that writes to `reply.raw`.
      afterCall(reply.raw, 'writeHead', () => endWrite(request, reply, null));
    }
  });
  (app as unknown as App).addHook('onSend', hookOf(endWrite));
}

/** Answers a request from the cache, or prepares it for its handler. */
async function serveIfCached(
  app: FastifyLike,
  cache: ResponseCacheLike,
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
): Promise<unknown> {
  // An upgrade is a GET request, too.
  const isRead = request.method === 'GET' && request.headers['upgrade'] === undefined;
  const url = isRead && !misses.has(request) ? urlOf(request) : undefined;
  if (url === undefined) {
    return undefined;
  }
  const { socket } = request.raw;
  const { remoteAddress = '0.0.0.0' } = socket;
  const send = (own: Request): PromiseLike<unknown> => {
    const headers: Record<string, string> = {};
    own.headers.forEach((value, name) => (headers[name] = value));
    headers['host'] = request.host;
    return app.inject({ method: 'GET', url: targetOf(request), headers, remoteAddress });
  };
  await removals.get(cache);
  const disconnect = new AbortController();
  const asked = new Request(url, {
    headers: headersOf(request.headers),
    signal: disconnect.signal,
  });
  // `handlerTimeout` may answer while the request waits for another.
  const isGone = (): boolean => socket.destroyed || Reflect.get(reply, 'sent') === true;
  const found = await lookUp(cache, asked, { send, isGone });
  const before = headersOf(reply.getHeaders());
  if ('respond' in found) {
    begin(request, reply, { run: found, before, disconnect });
    return undefined;
  }
  const payload = await payloadOf(found);
  const fill = (): unknown => (setHead(reply, found.status, fromCache(found, before)), payload);
  // The first `onSend` hook sets the payload: `send` would guess a type and serialize a string.
  hits.set(request, fill);
  reply.send(payload === undefined ? undefined : Buffer.from(new ArrayBuffer(0)));
  return reply;
}

/** Records a miss, and cancels it in the cache if the reply bypasses `onSend`. */
function begin(
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
  { run, before, disconnect }: { run: HandlerRun; before: Headers; disconnect: AbortController },
): void {
  // The copy is whole when the body has ended and the head is written.
  const copy = new BodyCopy(run, 'writeHead' in reply.raw ? 2 : 1);
  const miss: Miss = { run, before, copy, conditions: {} };
  for (const [name, value] of run.conditions) {
    miss.conditions[name] = request.raw.headers[name];
    request.raw.headers[name] = value;
  }
  misses.set(request, miss);
  const giveUp = (status?: number): void => {
    skipStoring(run, status);
    copy.end(false);
  };
  afterCall(reply, 'hijack', giveUp);
  afterCall(reply.raw, 'writeHead', () => {
    // Express middleware can still set fields during `writeHead`.
    const raw = reply.raw as Partial<Pick<FastifyReplyLike, 'getHeaders'>>;
    const written = headersOf({ ...reply.getHeaders(), ...raw.getHeaders?.() });
    const isSame = (name: string): boolean => written.get(name) === miss.offered?.get(name);
    skipStoring(run);
    copy.end(isSame('set-cookie') && isSame('cache-control'));
  });
  reply.raw.once('close', () => {
    if (misses.delete(request)) {
      // One of the requests that wait for this response takes its place.
      disconnect.abort();
      restore(request, miss);
    }
    giveUp(500);
  });
}

/** The first `onSend` hook. */
function copyReply(
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
  payload: unknown,
): unknown {
  const [fill, miss] = [hits.get(request), misses.get(request)];
  if (hits.delete(request)) {
    return fill!();
  }
  if (miss === undefined || miss.made !== undefined) {
    return payload;
  }
  const { run, copy, before } = miss;
  restore(request, miss);
  const head = { ...headOf(reply, payload), before };
  if (head.status < 200) {
    misses.delete(request);
    return payload;
  }
  if (isReplaceable(run, head.status)) {
    misses.delete(request);
    run.respond(earlyForCache(head));
    return ignoringSend(reply, replaceReply(reply, payload, head, run.answer!));
  }
  miss.made = { ...head, body: copy.stream, kind: typeof payload === 'string' ? 'text' : 'bytes' };
  const body = isResponse(payload) ? payload.body : payload;
  const stream = Object(body) as NodeStream & Partial<ReadableStream>;
  if (stream.getReader !== undefined) {
    const copying = copy.of(stream as ReadableStream<Uint8Array>);
    return isResponse(payload) ? new Response(copying, payload) : copying;
  }
  if (stream.prependListener === undefined) {
    copy.add(body ?? '');
    copy.end(true);
  } else {
    // Unlike `on`, this does not switch the stream to flowing mode.
    stream.prependListener('data', (chunk) => copy.add(chunk) || stream.destroy?.());
    stream.prependListener('end', copy.end.bind(copy, true));
  }
  return payload;
}

/** The last `onSend` hook. */
function offerReply(
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
  payload: unknown,
): unknown {
  const miss = misses.get(request);
  if (miss?.made === undefined) {
    return payload;
  }
  misses.delete(request);
  const sent = headOf(reply, payload);
  miss.offered = sent.headers;
  const report = (cacheStatus: string | null | undefined): unknown => {
    if (cacheStatus) {
      reply.header('cache-status', cacheStatus);
    }
    return payload;
  };
  return ignoringSend(reply, storeResponse(miss.run, miss.made, sent).then(report));
}

/** Resolves with the payload to send in place of a 304 or an error: a stored one, or the same. */
async function replaceReply(
  reply: FastifyReplyLike,
  payload: unknown,
  made: HandlerResponse,
  answering: Promise<Response>,
): Promise<unknown> {
  const answer = await answering;
  const cacheStatus = answer.headers.get('cache-status');
  if (answer.status !== made.status) {
    (Object(payload) as NodeStream).destroy?.();
    setHead(reply, answer.status, fromCache(answer, made.before, made));
    return (await payloadOf(answer)) ?? null;
  }
  if (cacheStatus !== null) {
    reply.header('cache-status', cacheStatus);
  }
  return payload;
}

/**
 * Ignores `send` until `work` ends. Fastify calls it again when an async handler that has sent its
 * reply returns nothing, unless that reply is written already.
 */
function ignoringSend(reply: FastifyReplyLike, work: Promise<unknown>): Promise<unknown> {
  const send: unknown = Reflect.get(reply, 'send');
  reply.send = () => reply;
  return work.finally(() => Reflect.set(reply, 'send', send));
}

/** Returns an `onSend` hook that is synchronous unless `work` returns a promise. */
function hookOf(work: Hook): Hook {
  return (request, reply, payload, done?: (error: null, payload: unknown) => void) => {
    const result = work(request, reply, payload);
    if (done === undefined || result instanceof Promise) {
      return result;
    }
    done(null, result);
    return undefined;
  };
}

/** Calls `listener` after each call of a method, if `target` has it. */
function afterCall(target: object, name: string, listener: () => unknown): void {
  const method = Reflect.get(target, name) as ((...given: unknown[]) => unknown) | undefined;
  if (method !== undefined) {
    Reflect.set(target, name, (...given: unknown[]) => {
      const result = method.apply(target, given);
      listener();
      return result;
    });
  }
}

/** Restores the client's conditional fields in a request. */
function restore({ raw }: FastifyRequestLike, { conditions }: Miss): void {
  for (const [name, value] of Object.entries(conditions)) {
    if (value === undefined) {
      Reflect.deleteProperty(raw.headers, name);
    } else {
      raw.headers[name] = value;
    }
  }
}

/** Returns the path and query that the client has sent, before `rewriteUrl`. */
function targetOf(request: FastifyRequestLike): string {
  return (request as { originalUrl?: string }).originalUrl ?? request.url;
}

/**
 * Returns the URL of a request. With `isExact`, `undefined` if normalising would change the path.
 */
function urlOf(request: FastifyRequestLike, isExact = true): string | undefined {
  const { protocol, host } = request;
  const whole = `${protocol}://${host}${targetOf(request)}`;
  if (host.includes('@') || !URL.canParse(whole)) {
    return undefined;
  }
  const { pathname, search } = new URL(whole);
  return !isExact || pathname + search === targetOf(request) ? whole : undefined;
}

/** Returns the head of a reply. Fastify applies that of a `Response` only after all hooks. */
function headOf(reply: FastifyReplyLike, payload?: unknown): Head {
  const headers = headersOf(reply.getHeaders());
  if (!isResponse(payload)) {
    return { status: reply.statusCode, headers };
  }
  payload.headers.forEach((value, name) => {
    headers[name === 'set-cookie' ? 'append' : 'set'](name, value);
  });
  return { status: payload.status, headers };
}

/** Gives a reply this status and these fields. Those that it has already stay untouched. */
function setHead(reply: FastifyReplyLike, status: number, headers: Headers): void {
  reply.code(status);
  const present = headOf(reply).headers;
  for (const name of namesOf(present, headers)) {
    const value = headers.get(name);
    if (value !== present.get(name)) {
      reply.removeHeader(name);
      if (value !== null) {
        reply.header(name, name === 'set-cookie' ? headers.getSetCookie() : value);
      }
    }
  }
}

/** Resolves with the body of a stored response: a string if the handler's was one, else bytes. */
async function payloadOf(response: Response): Promise<unknown> {
  const bytes = Buffer.from(await response.arrayBuffer());
  // A part of a string may end within a character.
  if (kindOf(response) === 'text' && ![206, 304].includes(response.status)) {
    return bytes.toString();
  }
  return bytes.length === 0 ? undefined : bytes;
}

function isResponse(payload: unknown): payload is Response {
  return Object.prototype.toString.call(payload) === '[object Response]';
}

// The package has no dependency on Node's types.
declare const Buffer: { from(bytes: ArrayBuffer): Uint8Array };
