/**
 * Adapts functions like `fetch` that have classes of their own, or none: undici from npm,
 * node-fetch, mocks.
 *
 * The function is first called with a `Request`. If it does not know that class, it treats the
 * request as a URL and converts it to a string. That conversion shows that it needs `(url, init)`.
 */

import { copyRequest } from '../rules/copy-request.js';
import type { FetchFunction } from '../rules/types.js';
import { streamOf } from '../storage/buffered-body.js';
import { isRead, isConstructibleStatus, isWorker, responseOf } from './responses.js';

/** The functions that are known to need a URL. */
const takeUrls = new WeakSet<FetchFunction>();

/** The string form of a request if `init` cannot carry its options. It is an invalid URL. */
const NO_URL = 'http://[object Request]';

/** Matches the error of a function that calls string methods on the request. */
const AS_TEXT =
  /\.(starts|ends|includes|replace|match|split|slice|indexOf|sub|toLower|trim)\w* is not a f/;

/** The source of a function whose second parameter has a default that matters. */
const HAS_DEFAULT = /^[^)]*,[^)]*=(?!\s*(\{\s*\}|undefined|void))/;

/** Returns the request for arguments of `fetch`; `undefined` if this platform has none for them. */
export async function requestOf(
  input: Parameters<FetchFunction>[0],
  init: RequestInit | undefined,
): Promise<Request | undefined> {
  try {
    const foreign = input as Request;
    const isForeign = !(input instanceof Request) && typeof foreign.url === 'string';
    const base = isForeign ? new Request(foreign.url, await initOf(foreign)) : input;
    // node-fetch takes streams without `duplex`.
    const isStream = typeof (init?.body as { pipe?: unknown } | undefined)?.pipe === 'function';
    const options = isStream ? ({ duplex: 'half', ...init } as RequestInit) : init;
    return base instanceof Request ? copyRequest(base, options) : new Request(base, options);
  } catch {
    // A relative URL for a mock, or no `Request` at all in Jest's jsdom.
    return undefined;
  }
}

/**
 * Sends a request with `network`. `input` and `given` are the caller's original arguments. Resolves
 * with a standard response, if the result can be converted.
 */
export async function callFetch(
  network: FetchFunction,
  request: Request,
  input?: unknown,
  given?: RequestInit,
): Promise<Response> {
  if (isWorker()) {
    return network(request);
  }
  // A `Request` does not keep options such as `agent` and `dispatcher`.
  const { agent } = Object(input) as { agent?: unknown };
  const options = Object.entries({ ...(agent !== undefined && { agent }), ...given });
  const extras = Object.fromEntries(options.filter(([name]) => !(name in request)));
  const byUrl = async (): Promise<Response> =>
    standard(await network(request.url, { ...extras, ...(await initOf(request)) }));
  if (takeUrls.has(network)) {
    return byUrl();
  }
  const takesInit = network.length !== 1 || !HAS_DEFAULT.test(String(network));
  const offer = offerOf(request, extras, given?.body, takesInit);
  try {
    return await standard(await network(request, takesInit ? offer.init : undefined));
  } catch (error) {
    const text = String(error);
    if (offer.isRefused && /^TypeError.*URL/.test(text)) {
      const response = await byUrl();
      takeUrls.add(network);
      return response;
    }
    // This is only a guess, so the request is repeated only if it is a read or was not sent.
    const isUnsent = network.length > 1 && request.body !== null && !request.bodyUsed;
    if (AS_TEXT.test(text) && (isRead(request) || isUnsent)) {
      return await byUrl();
    }
    throw error;
  }
}

/**
 * Makes the request's string conversion return its URL and copy its options into `init`. If `init`
 * was already read or the body is not a string, the conversion returns an invalid URL.
 */
function offerOf(
  request: Request,
  extras: RequestInit,
  body: unknown,
  takesInit: boolean,
): { init: RequestInit; isRefused: boolean } {
  let isInTime =
    takesInit && (typeof body === 'string' || isRead(request) || request.body === null);
  let isFilled = false;
  const target: RequestInit = { ...extras };
  const init = new Proxy(target, {
    get: (...all): unknown => {
      isInTime = isFilled;
      return Reflect.get(...all);
    },
    ownKeys: () => {
      isInTime = isFilled;
      return Reflect.ownKeys(target);
    },
  });
  const offer = { init, isRefused: false };
  const value = (): string => {
    if (isInTime && !isFilled) {
      Object.assign(target, headOf(request), typeof body === 'string' && { body });
      isFilled = true;
    }
    offer.isRefused = !isInTime;
    return isInTime ? request.url : NO_URL;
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

/** A response of another library or of a mock. */
type Foreign = Partial<Omit<Response, 'body' | 'headers'>> & {
  readonly body?: Partial<ReadableStream & AsyncIterable<Uint8Array> & { destroy(): void }> | null;
  readonly headers?: Partial<Headers> & { raw?(): Record<string, string[]> };
};

/** Whether the cache can read a response. Others, such as `{ ok, json }`, are passed on. */
export function isReadable(response: Response): boolean {
  const { body, headers } = response as Foreign;
  return Boolean(headers?.forEach && (body === null || body?.getReader));
}

/** Converts a response whose body is a Node stream, or missing, to a standard response. */
async function standard(response: Response): Promise<Response> {
  const { body, headers, arrayBuffer, status = 0, statusText = '' } = response as Foreign;
  if (isReadable(response) || !headers?.forEach || !arrayBuffer || !isConstructibleStatus(status)) {
    return response;
  }
  const chunks = body?.[Symbol.asyncIterator]?.() as AsyncIterator<Uint8Array, void> | undefined;
  // node-fetch joins the values of `Set-Cookie` everywhere else.
  const lines = Object.entries(headers.raw?.() ?? {}).flatMap(([name, values]) =>
    values.map((value): [string, string] => [name, value]),
  );
  const { url = '', redirected = false, type = 'default' } = response as Foreign;
  return responseOf(
    chunks ? streamOf(chunks, () => body?.destroy?.()) : await response.arrayBuffer(),
    { status, statusText, headers: lines.length > 0 ? lines : response.headers },
    { url, redirected, type },
  );
}
