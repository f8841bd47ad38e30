/**
 * Adapts functions like `fetch` that have classes of their own, or none: undici from npm,
 * node-fetch, mocks.
 *
 * A function gets a `Request`, as the platform's takes it. One that does not know this class takes
 * it for a URL and converts it to text. That is the sign that it needs `(url, init)` instead.
 */

import { isRead, isUsual, isWorker, responseOf } from './responses.js';
import type { FetchFunction } from '../rules/types.js';

/** The functions that are known to need a URL. */
const takeUrls = new WeakSet<FetchFunction>();

/** A property of `init` that only a copy such as `{ ...init }` reads. */
const COPIED = /* @__PURE__ */ Symbol();

/** Returns the request for arguments of `fetch`; `undefined` if this platform has none for them. */
export async function requestOf(
  input: Parameters<FetchFunction>[0],
  init: RequestInit | undefined,
): Promise<Request | undefined> {
  try {
    const foreign = input as Request;
    const isForeign = !(input instanceof Request) && typeof foreign.url === 'string';
    return new Request(isForeign ? new Request(foreign.url, await initOf(foreign)) : input, init);
  } catch {
    // A relative URL for a mock, or no `Request` at all in Jest's jsdom.
    return undefined;
  }
}

/** Returns the options that a `Request` does not keep, such as `agent` and `dispatcher`. */
export function extrasOf(init: RequestInit | undefined, request: Request): RequestInit {
  const isExtra = ([name]: [string, unknown]): boolean => !(name in request);
  return Object.fromEntries(Object.entries(init ?? {}).filter(isExtra));
}

/** Sends a request with `network`. Resolves with a standard response, where it can be made one. */
export async function send(
  network: FetchFunction,
  request: Request,
  extras?: RequestInit,
): Promise<Response> {
  if (isWorker()) {
    return network(request);
  }
  const byUrl = async (): Promise<Response> =>
    network(request.url, { ...extras, ...(await initOf(request)) });
  if (takeUrls.has(network)) {
    return standard(await byUrl());
  }
  const offer = offerOf(request, extras);
  try {
    return await standard(await network(request, offer.init));
  } catch (error) {
    // Such as `url.startsWith is not a function`. Only a read may be repeated on suspicion.
    const { name, message } = Object(error) as Error;
    const isMisused = isRead(request) && name === 'TypeError' && /not a function/.test(message);
    if (!isMisused && !(offer.isRefused && name === 'TypeError' && /URL/.test(message))) {
      throw error;
    }
    // If that fails in the same way, the first error tells more.
    const response = await byUrl().catch((second: unknown) => {
      throw isMisused ? error : second;
    });
    takeUrls.add(network);
    return standard(response);
  }
}

/**
 * Makes a request convert to its URL, and fill `init` with the rest at that moment. Where that is
 * too late, because `init` was copied or a body has to be read, the text is no URL.
 */
function offerOf(
  request: Request,
  extras?: RequestInit,
): { init: RequestInit; isRefused: boolean } {
  let isInTime = isRead(request);
  const init = {
    ...extras,
    get [COPIED](): undefined {
      isInTime = false;
      return undefined;
    },
  };
  const offer = { init, isRefused: false };
  const value = (): string => {
    offer.isRefused = !isInTime;
    return isInTime ? (Object.assign(init, headOf(request)), request.url) : '[object Request]';
  };
  Object.defineProperty(request, 'toString', { value, configurable: true });
  return offer;
}

function headOf({ method, headers: given, redirect, signal }: Request): RequestInit {
  const headers: Record<string, string> = {};
  given.forEach((value, name) => (headers[name] = value));
  return { method, headers, redirect, signal };
}

async function initOf(request: Request): Promise<RequestInit> {
  const body = request.body && new Uint8Array(await request.arrayBuffer());
  return { ...headOf(request), ...(body && { body }) };
}

/** What the responses of other libraries and of mocks have. */
type Foreign = Partial<Omit<Response, 'body' | 'headers'>> & {
  readonly body?: Partial<ReadableStream & AsyncIterable<Uint8Array>> | null;
  readonly headers?: Partial<Headers> & { raw?(): Record<string, string[]> };
};

/** Whether the cache can read a response. Others, such as `{ ok, json }`, are passed on. */
export function isReadable(response: Response): boolean {
  const { body, headers } = response as Foreign;
  return Boolean(headers?.forEach && (body === null || body?.getReader));
}

/** Returns a response whose body is a stream of Node, or missing, as a standard one. */
async function standard(response: Response): Promise<Response> {
  const { body, headers, arrayBuffer, status = 0, statusText = '' } = response as Foreign;
  if (isReadable(response) || !headers?.forEach || !arrayBuffer || !isUsual(status)) {
    return response;
  }
  const chunks = body?.[Symbol.asyncIterator]?.() as AsyncIterator<Uint8Array, void> | undefined;
  // node-fetch joins the values of `Set-Cookie` everywhere else.
  const lines = Object.entries(headers.raw?.() ?? {}).flatMap(([name, values]) =>
    values.map((value): [string, string] => [name, value]),
  );
  const { url = '', redirected = false, type = 'default' } = response as Foreign;
  return responseOf(
    chunks ? streamOf(chunks) : await response.arrayBuffer(),
    { status, statusText, headers: lines.length > 0 ? lines : response.headers },
    { url, redirected, type },
  );
}

function streamOf(chunks: AsyncIterator<Uint8Array, void>): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) {
        controller.close();
      } else {
        controller.enqueue(value);
      }
    },
    cancel: () => void chunks.return?.(),
  });
}
