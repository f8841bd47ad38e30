/**
 * An app as the origin of a response cache. The adapters of Fastify and Hono share these steps:
 *
 * 1. {@link lookUp} gives a stored response, or a {@link HandlerRun}: the handler has to run,
 *    within the client's own request.
 * 2. The client gets the response of the handler and its middleware. The cache gets a copy of the
 *    handler's response by {@link storeResponse}, when these layers have finished.
 * 3. Only a 304 or a server error goes to the cache at once, which may replace it by a stored one.
 *
 * To revalidate a stale response after its client was answered, the cache sends a background
 * request to the app. A header field with a random value identifies that request.
 */

import { nodeGlobals } from '../base/platform.js';
import { forCache, isFailure, type HandlerResponse, type Head } from './own-fields.js';

/** A response cache: the result of `createCache` of `tidecache/http`. */
export interface ResponseCacheLike {
  fetch(
    network: (input: Request | string | URL) => Promise<Response>,
  ): (input: Request, init?: undefined, context?: Execution) => Promise<Response>;
}

/** The part of a platform's execution context that keeps a request alive. */
export interface Execution {
  waitUntil?(work: Promise<unknown>): void;
}

/** A request whose handler has to run. */
export interface HandlerRun {
  /** The conditional fields of the cache. Only the handler sees them. */
  readonly conditions: readonly (readonly [name: string, value: string])[];
  /** Passes a response to the cache. Further calls have no effect. */
  readonly respond: (response: Response) => void;
  /** The cache's response for the client; missing in requests of the cache itself. */
  readonly answer?: Promise<Response>;
  /** Instead of `respond`: lets the cache send the request again. Set only if `answer` is. */
  readonly repeat?: () => void;
}

/** The functions of a framework that {@link lookUp} needs. */
interface Framework {
  /** Sends a request of the cache itself to the app. Settles when the app has answered. */
  send(request: Request): PromiseLike<unknown>;
  /** Whether the client's request is over, so that the handler cannot run within it. */
  isGone?(): boolean;
  readonly execution?: Execution | undefined;
}

/** The field that identifies a request of the cache itself. */
export const BACKGROUND_HEADER = 'tidecache-inject';

/** Background requests that have not reached their handler yet, by `BACKGROUND_HEADER` value. */
export const ownRequests = new Map<unknown, HandlerRun & { readonly url: string }>();

// Read once, so that an app's fake timers do not stop its requests.
const { setImmediate: defer = setTimeout } = nodeGlobals();

const nextTask = (): Promise<undefined> => new Promise((resolve) => defer(resolve as () => void));

const nothing = (): undefined => undefined;

/** Resolves with the cache's response, or with a run if the handler has to make one. */
export function lookUp(
  cache: ResponseCacheLike,
  request: Request,
  host: Framework,
): Promise<Response | HandlerRun> {
  const mark = request.headers.get(BACKGROUND_HEADER);
  const own = ownRequests.get(mark);
  if (own !== undefined) {
    ownRequests.delete(mark);
    return Promise.resolve(own);
  }
  return new Promise((resolve, reject) => {
    let isDecided = false;
    const ask = async (input: Request | string | URL): Promise<Response> => {
      const asked = new Request(input);
      // The cache returns a stale response within the task that starts to renew it.
      await nextTask();
      if (isDecided || host.isGone?.() === true) {
        return sendOwn(asked, host);
      }
      isDecided = true;
      const conditions = conditionsOf(asked).filter(
        ([name, value]) => value !== request.headers.get(name),
      );
      return new Promise((respond) => {
        const repeat = (): void =>
          void sendOwn(asked, host).then(
            (response) => pass(run, response),
            () => {
              skipStoring(run, 500);
            },
          );
        const run = { conditions, respond, answer, repeat };
        resolve(run);
      });
    };
    const answer = cache.fetch(ask)(request, undefined, host.execution);
    answer.then((response) => {
      isDecided = true;
      resolve(response);
    }, reject);
  });
}

function sendOwn(asked: Request, host: Framework): Promise<Response> {
  return new Promise((respond, fail) => {
    const mark = crypto.randomUUID();
    const conditions = conditionsOf(asked);
    ownRequests.set(mark, { conditions, respond, url: asked.url });
    for (const [name] of conditions) {
      asked.headers.delete(name);
    }
    asked.headers.set(BACKGROUND_HEADER, mark);
    const end = (): void => {
      ownRequests.delete(mark);
      // No effect if the handler has answered. A hook's response must not reach other clients.
      fail(new Error('a hook or middleware responded instead of the handler'));
    };
    host.send(asked).then(end, end);
  });
}

function conditionsOf({ method, headers }: Request): HandlerRun['conditions'] {
  // Conditional fields would save nothing for HEAD.
  const names = method === 'GET' ? ['if-none-match', 'if-modified-since'] : [];
  return names.filter((name) => headers.has(name)).map((name) => [name, headers.get(name)!]);
}

/** Whether the cache may replace a response with this status by a stored one. */
export function isReplaceable({ answer }: HandlerRun, status: number): boolean {
  return answer !== undefined && (status === 304 || isFailure(status));
}

/** Tells the cache that there is no response to store, so that no request waits for one. */
export function skipStoring({ respond }: HandlerRun, status = 200): void {
  respond(new Response(null, { status, headers: { 'cache-control': 'no-store' } }));
}

/**
 * Passes the handler's response to the cache; `sent` is the head that the client gets. Resolves
 * with the value of `Cache-Status`, if there is one.
 */
export function storeResponse(
  run: HandlerRun,
  made: HandlerResponse,
  sent: Head,
): Promise<string | null | undefined> {
  // A strategy may wait for the body, which only flows when the client gets it.
  return Promise.race([pass(run, forCache(made, sent)), nextTask()]);
}

/** Passes the cache a response that no client reads. Resolves with `Cache-Status`. */
async function pass(run: HandlerRun, response: Response): Promise<string | null | undefined> {
  run.respond(response);
  return run.answer?.then(({ body, headers }) => {
    // The cache stores a body while its caller reads it. It returns others untouched.
    (body === response.body ? body?.cancel() : discard(body))?.catch(nothing);
    return headers.get('cache-status');
  }, nothing);
}

/** Reads a body to its end. */
export async function discard(body: ReadableStream<Uint8Array> | null): Promise<void> {
  await body?.pipeTo(new WritableStream());
}

/** Whether requests with this method may change something. */
export const isWrite = (method: string): boolean =>
  !/^(GET|HEAD|OPTIONS|TRACE|QUERY)$/.test(method);

/** Removes the responses that a write has made invalid. Resolves with `Cache-Status`. */
export async function invalidate(
  cache: ResponseCacheLike,
  { url, headers }: Pick<Request, 'url' | 'headers'>,
  head: Head,
  execution?: Framework['execution'],
): Promise<string | null | undefined> {
  try {
    const response = new Response(null, { status: head.status, headers: head.headers });
    // The cache treats all writes alike, and `Request` does not accept all methods.
    const request = new Request(url, { method: 'PUT', headers });
    const answer = await cache.fetch(() => Promise.resolve(response))(
      request,
      undefined,
      execution,
    );
    return answer.headers.get('cache-status');
  } catch {
    // The write has happened, so its client gets the response in any case.
    return undefined;
  }
}

/** The cache's copy of a body. It grows as the original is sent. */
export class BodyCopy {
  readonly stream: ReadableStream<Uint8Array>;
  readonly #hasClient: boolean;
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined;
  #ends: number;

  /** The copy is complete after `ends` calls of `end(true)`. */
  constructor({ answer }: HandlerRun, ends = 1) {
    this.#ends = ends;
    this.#hasClient = answer !== undefined;
    this.stream = new ReadableStream({
      start: (controller) => void (this.#controller = controller),
      cancel: () => void (this.#controller = undefined),
    });
  }

  /** Adds a chunk. Returns whether a client or the cache wants more. */
  add(chunk: unknown): boolean {
    if (typeof chunk === 'string') {
      this.#controller?.enqueue(new TextEncoder().encode(chunk));
    } else if (ArrayBuffer.isView(chunk)) {
      this.#controller?.enqueue(new Uint8Array(chunk as Uint8Array));
    } else {
      this.end(false);
    }
    return this.#hasClient || this.#controller !== undefined;
  }

  /** Ends the copy. Only a complete copy is stored. Later calls have no effect. */
  end(isWhole: boolean): void {
    if (!isWhole) {
      this.#controller?.error(new Error('the body was not sent'));
    } else if (--this.#ends > 0) {
      return;
    } else {
      this.#controller?.close();
    }
    this.#controller = undefined;
  }

  /** Returns a stream that copies `source`. `source` is not locked until the first read. */
  of(source: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
    let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
    const cancel = (reason?: unknown): Promise<void> => {
      this.end(false);
      return (reader ?? source).cancel(reason);
    };
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      reader ??= source.getReader();
      const { done, value } = await reader.read().catch((error: unknown) => {
        this.end(false);
        throw error;
      });
      if (done) {
        this.end(true);
        controller.close();
      } else {
        const isWanted = this.add(value);
        controller.enqueue(value);
        await (isWanted || cancel());
      }
    };
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }
}
