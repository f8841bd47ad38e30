/**
 * A response cache for the routes of a Fastify app. It runs after the hooks before the handler, so
 * clients that these refuse get no stored response. Otherwise the handler runs, and `onSend` passes
 * its reply to the cache, which returns the response to send. The cache's own requests, such as the
 * renewal of a stale response, use `inject`.
 */

import type { ResponseCacheLike } from './hono.js';
import { dropOwn, namesOf } from './own-fields.js';

type RequestFields = Record<string, string | string[] | undefined>;
type Fields = Record<string, number | string | string[] | undefined>;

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

/** A request whose handler's reply goes to the cache. */
interface Run {
  /** Passes the handler's response to the cache. */
  tell(response: Response): void;
  /** The cache's response for the client; missing in requests of the cache itself. */
  readonly answer?: Promise<Response>;
  /** Original values of the request fields that the cache has changed. */
  readonly before?: RequestFields;
  /** Reply fields that hooks set before the handler. They belong to this request only. */
  readonly own?: Headers;
  /** Reply fields when the handler had answered, before `onSend` hooks. */
  said?: Headers;
}

const MARK = 'tidecache-inject';

/**
 * A Fastify plugin that answers GET requests from a cache.
 *
 * ```ts
 * await app.register(responseCache, { cache: createCache({ shared: true, storage: 'memory' }) });
 * ```
 *
 * Register it with `await`, before the routes that it shall cache and after plugins that add hooks
 * to routes. Hooks before the handler run for each request, also if the cache answers it.
 * `Cache-Control` of a response determines whether it is stored. Set `shared: true` if the cache
 * serves more than one user.
 */
export async function responseCache(
  app: FastifyLike,
  { cache }: FastifyCacheOptions,
): Promise<void> {
  const runs = new WeakMap<FastifyRequestLike, Run>();
  const calls = new Calls(app);
  app.addHook('onRequest', async ({ headers, raw }) => {
    calls.dress(headers[MARK], raw.socket);
  });
  const lookUp = async (request: FastifyRequestLike, reply: FastifyReplyLike): Promise<unknown> => {
    const own = calls.take(request.headers[MARK]);
    if (own !== undefined) {
      begin(runs, request, reply, own);
      return undefined;
    }
    const url = urlOf(request);
    // An upgrade is a GET request, too.
    if (request.method !== 'GET' || request.headers['upgrade'] !== undefined || url === undefined) {
      return undefined;
    }
    const stored = await answerOf(cache, calls, runs, { request, reply, url });
    if (stored === undefined) {
      return undefined;
    }
    reply.send((await fill(reply, stored)) ?? undefined);
    return reply;
  };
  app.addHook('onRoute', (route) => {
    route.preHandler = [route.preHandler ?? [], lookUp].flat();
  });
  app.addHook('onSend', async (request, reply, sent) => {
    const payload = sent instanceof Response ? await fill(reply, sent, true) : sent;
    const run = runs.get(request);
    if (run === undefined) {
      await forget(cache, request, reply);
      return payload;
    }
    runs.delete(request);
    Object.assign(request.raw.headers, run.before);
    const said = responseOf(reply, payload);
    const { own = new Headers(), answer } = run;
    dropOwn(said.headers, own, run.said ?? new Headers(said.headers));
    const names = namesOf(said.headers);
    run.tell(said);
    if (answer === undefined) {
      return null;
    }
    const response = await answer;
    for (const name of [...names, 'set-cookie']) {
      reply.removeHeader(name);
    }
    for (const cookie of own.getSetCookie()) {
      reply.header('set-cookie', cookie);
    }
    return fill(reply, response, isStream(payload));
  });
}

// Makes the hooks apply to the whole app, not only to routes inside the plugin.
Object.assign(responseCache, { [Symbol.for('skip-override')]: true });

/** A request that the cache may answer. */
interface Asked {
  readonly request: FastifyRequestLike;
  readonly reply: FastifyReplyLike;
  readonly url: string;
}

/** Resolves with the cache's response, or with `undefined` if the handler has to run. */
function answerOf(
  cache: ResponseCacheLike,
  calls: Calls,
  runs: WeakMap<FastifyRequestLike, Run>,
  { request, reply, url }: Asked,
): Promise<Response | undefined> {
  const { raw } = request;
  const { remoteAddress } = raw.socket;
  const leaving = new AbortController();
  return new Promise((resolve, reject) => {
    let isDecided = false;
    const ask = async (input: Request | string | URL): Promise<Response> => {
      const asked = new Request(input);
      // If a stale response is served, the cache returns it within this time after the call that
      // renews it.
      await new Promise<void>((next) => setImmediate(next));
      if (isDecided || raw.socket.destroyed) {
        return calls.make(asked, request, remoteAddress);
      }
      isDecided = true;
      return new Promise((tell, fail) => {
        const before = setConditions(raw.headers, asked.headers);
        begin(runs, request, reply, { tell, answer, before });
        reply.raw.once('close', () => {
          // Other requests that wait for this response have to ask themselves.
          if (runs.delete(request)) {
            leaving.abort();
            fail(leaving.signal.reason as Error);
          }
        });
        resolve(undefined);
      });
    };
    const { signal } = leaving;
    const answer = cache.fetch(ask)(
      new Request(url, { headers: headersOf(request.headers), signal }),
    );
    answer.then((response) => {
      isDecided = true;
      resolve(response);
    }, reject);
  });
}

/**
 * Makes the handler's reply go to the cache, and records the fields before and after the handler.
 */
function begin(
  runs: WeakMap<FastifyRequestLike, Run>,
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
  given: Run,
): void {
  const run: Run = { ...given, own: headersOf(reply.getHeaders()) };
  const send = reply.send.bind(reply);
  reply.send = (body) => {
    run.said ??= headersOf(reply.getHeaders());
    return send(body);
  };
  runs.set(request, run);
}

/** Requests of the cache itself. They have no client and are identified by a random header. */
class Calls {
  readonly #app: FastifyLike;
  readonly #coming = new Map<unknown, Run & { readonly encrypted: boolean }>();

  constructor(app: FastifyLike) {
    this.#app = app;
  }

  /** Sends a request to the app on behalf of the client. */
  make(
    asked: Request,
    { url, host }: FastifyRequestLike,
    remoteAddress = '0.0.0.0',
  ): Promise<Response> {
    return new Promise((tell, fail) => {
      const mark = crypto.randomUUID();
      this.#coming.set(mark, { tell, encrypted: asked.url.startsWith('https:') });
      const headers: Record<string, string> = {};
      asked.headers.forEach((value, name) => {
        headers[name] = value;
      });
      Object.assign(headers, { host, [MARK]: mark });
      const end = (): void => {
        this.#coming.delete(mark);
        // No effect if the handler has answered. A hook's answer to one client is not for others.
        fail(new Error('a hook has answered in place of the handler'));
      };
      this.#app.inject({ method: 'GET', url, headers, remoteAddress }).then(end, end);
    });
  }

  /** Sets whether the connection is encrypted, for which `inject` has no option. */
  dress(mark: unknown, socket: object): void {
    const call = this.#coming.get(mark);
    if (call !== undefined) {
      Object.assign(socket, { encrypted: call.encrypted });
    }
  }

  /** Returns the call of a request that has reached its handler. */
  take(mark: unknown): Run | undefined {
    const call = this.#coming.get(mark);
    this.#coming.delete(mark);
    return call;
  }
}

/** Removes responses that a write has made invalid, before the client gets its reply. */
async function forget(
  cache: ResponseCacheLike,
  request: FastifyRequestLike,
  reply: FastifyReplyLike,
): Promise<void> {
  const url = urlOf(request, false);
  if (url !== undefined && !['GET', 'HEAD', 'OPTIONS', 'TRACE'].includes(request.method)) {
    const said = responseOf(reply, null);
    // The cache treats all writes alike, and `Request` does not accept all methods of Fastify.
    await cache.fetch(() => Promise.resolve(said))(new Request(url, { method: 'PUT' }));
  }
}

/**
 * Returns the URL of a request. With `isExact`, `undefined` if normalising would change the path.
 */
function urlOf({ protocol, host, url }: FastifyRequestLike, isExact = true): string | undefined {
  const whole = `${protocol}://${host}${url}`;
  if (host.includes('@') || !URL.canParse(whole)) {
    return undefined;
  }
  const { pathname, search } = new URL(whole);
  return !isExact || pathname + search === url ? whole : undefined;
}

/** Sets the conditional fields of the cache's request. Returns their original values. */
function setConditions(fields: RequestFields, asked: Headers): RequestFields {
  const changed = ['if-none-match', 'if-modified-since'].filter((name) => asked.has(name));
  const before = Object.fromEntries(changed.map((name) => [name, fields[name]]));
  for (const name of changed) {
    fields[name] = asked.get(name)!;
  }
  return before;
}

/** Copies `response` to the reply. Resolves with its body, as a stream or as a whole. */
async function fill(
  reply: FastifyReplyLike,
  response: Response,
  isStreamed = false,
): Promise<unknown> {
  reply.code(response.status);
  response.headers.forEach((value, name) => {
    reply.header(name, value);
  });
  if (isStreamed) {
    return response.body;
  }
  const body = await response.arrayBuffer();
  return body.byteLength === 0 ? null : Buffer.from(body);
}

/** Returns the fields of a message without those that concern only one connection. */
function headersOf(fields: Fields): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(fields)) {
    // HTTP/2 has pseudo-fields such as `:path`.
    if (value !== undefined && !HOP.has(name) && !name.startsWith(':')) {
      for (const one of Array.isArray(value) ? value : [String(value)]) {
        headers.append(name, one);
      }
    }
  }
  return headers;
}

/** Returns a reply as a `Response` for the cache. */
function responseOf(reply: FastifyReplyLike, payload: unknown): Response {
  const { statusCode: status } = reply;
  const isEmpty = status === 204 || status === 205 || status === 304 || payload === undefined;
  const body = isStream(payload) ? bytesOf(payload) : payload;
  return new Response(isEmpty ? null : (body as BodyInit | null), {
    status,
    headers: headersOf(reply.getHeaders()),
  });
}

/** Whether a body is a stream of Node or of the web. */
function isStream(payload: unknown): payload is AsyncIterable<Uint8Array | string> {
  return typeof payload === 'object' && payload !== null && Symbol.asyncIterator in payload;
}

async function* bytesOf(stream: AsyncIterable<Uint8Array | string>): AsyncGenerator<Uint8Array> {
  for await (const chunk of stream) {
    yield typeof chunk === 'string' ? new TextEncoder().encode(chunk) : chunk;
  }
}

const HOP = new Set(['connection', 'keep-alive', 'transfer-encoding', 'te', 'trailer', 'upgrade']);

// The package has no dependency on Node's types.
declare const Buffer: { from(bytes: ArrayBuffer): Uint8Array };
declare function setImmediate(work: () => void): unknown;
