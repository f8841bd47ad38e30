/** Sends requests to the network. */

import { headPairs, headText } from '../rules/fields.js';
import type { ResponseHead } from '../rules/rules.js';
import { streamOf } from '../storage/buffered-body.js';
import { requestTime } from '../storage/removal.js';
import { isReadable } from './any-fetch.js';
import { isUnique } from './responses.js';

/** Sends a request. */
export type Network = (request: Request) => Promise<Response>;

/** A response from the network. Its body was not read, except perhaps the first chunk. */
export interface Answer extends ResponseHead {
  readonly response: Response;
  /** The body, including the first chunk if that was read. */
  readonly body: ReadableStream<Uint8Array> | null;
  /** The URL after redirects, if there were any. */
  readonly finalUrl: string | undefined;
  /** A clone of the response, if the store should keep the browser's own one. */
  readonly original?: Response | undefined;
  readonly requestedAt: number;
  readonly receivedAt: number;
  /** The time of the request on the clock that removals use, which ignores the option `clock`. */
  readonly askedAt: number;
}

/** A request to the network. */
export interface NetworkRequest {
  readonly request: Request;
  readonly network: Network;
  readonly options: RequestInit | undefined;
  /** Header lines that make the request conditional. */
  readonly conditional: string;
  readonly preload: Promise<unknown> | undefined;
  readonly now: () => number;
  /** Whether to wait for the first byte of the body. */
  readonly isTimed: boolean;
}

/** A `Content-Type` line of a body that is meant never to end. */
export const ENDLESS = /^content-type:\s*(text\/event-stream|multipart\/x-mixed-replace)/im;

/** Sends a request to the network, or uses the browser's preloaded response. */
export async function ask(question: NetworkRequest): Promise<Answer> {
  const { now } = question;
  const [requestedAt, askedAt] = [now(), requestTime()];
  const preloaded = await question.preload;
  const response = preloaded instanceof Response ? preloaded : await send(question);
  const receivedAt = now();
  const times = { requestedAt, receivedAt, askedAt };
  if (!isReadable(response)) {
    return { response, body: null, status: 0, headers: '', finalUrl: undefined, ...times };
  }
  const headers = headText(response.headers);
  const isTimed = question.isTimed && !ENDLESS.test(headers);
  const body = isTimed ? await withFirstByte(response) : response.body;
  const finalUrl = response.redirected ? response.url : undefined;
  return { response, body, status: response.status, headers, finalUrl, ...times };
}

/** Sends a request with the options and conditional fields. */
export async function send(
  question: Pick<NetworkRequest, 'request' | 'network' | 'options' | 'conditional'>,
): Promise<Response> {
  const { request, network, options, conditional } = question;
  if (conditional === '' && options === undefined) {
    return network(request);
  }
  if (request.mode === 'navigate') {
    return navigate(request, network, { ...(conditional && { cache: 'no-cache' }), ...options });
  }
  const isMine = isOwn(request.url);
  if (conditional !== '' && !isMine) {
    // An additional field would cause a CORS preflight request. The browser's own cache revalidates
    // instead.
    return network(copyOf(request, { cache: 'no-cache', ...options }));
  }
  const headers = new Headers(options?.headers ?? request.headers);
  for (const [name, value] of headPairs(conditional)) {
    headers.set(name, value);
  }
  const init = { ...options, headers };
  if (isMine && request.mode === 'no-cors' && (conditional !== '' || headers.has('range'))) {
    // Browsers remove conditional fields and `Range` from copied requests of images and films,
    // unless their mode is `same-origin`.
    const kept = copyOf(request, { ...init, mode: 'same-origin', redirect: 'manual' });
    const response = await network(kept);
    if (response.type !== 'opaqueredirect') {
      return response;
    }
  }
  return network(copyOf(request, init));
}

/**
 * Sends a navigation as it is, because a copy counts as a request of the own site, wherever it came
 * from. A copy is sent only for `headers`, or if the browser's own cache has answered against
 * `cache`; and never for a form of another site.
 */
async function navigate(request: Request, network: Network, init: RequestInit): Promise<Response> {
  const isGet = request.method === 'GET';
  if (init.headers !== undefined && (isGet || (request.referrer && isOwn(request.referrer)))) {
    return network(copyOf(request, init));
  }
  const isStrict = isGet && request.cache !== 'reload' && /^(no-|reload)/.test(init.cache ?? '');
  const look = (): Promise<Response> =>
    fetch(request.url, { cache: 'only-if-cached', mode: 'same-origin', redirect: 'manual' });
  const before = isStrict ? await look().catch(() => undefined) : undefined;
  before?.body?.cancel().catch(() => undefined);
  const response = await network(request);
  const { headers } = response;
  const isReusable = !/no-cache|no-store|max-age=0/.test(headers.get('cache-control') ?? '');
  const hasLife = ['cache-control', 'expires', 'last-modified'].some((name) => headers.has(name));
  if (
    !before?.ok ||
    !isReusable ||
    !hasLife ||
    before.headers.get('date') !== headers.get('date')
  ) {
    return response;
  }
  response.body?.cancel().catch(() => undefined);
  return network(copyOf(request, init));
}

/** Returns a request with other options and the same `Referer`, or none if that cannot be kept. */
function copyOf(request: Request, init: RequestInit): Request {
  const { referrer, referrerPolicy } = request;
  const isKept = !/^http/.test(referrer) || isOwn(referrer);
  return new Request(request, { referrer: isKept ? referrer : '', referrerPolicy, ...init });
}

/** Whether a URL has the origin of the page or worker; true in runtimes without an origin. */
export function isOwn(url: string): boolean {
  const { location } = globalThis as { location?: { origin?: string } };
  return location?.origin === undefined || new URL(url).origin === location.origin;
}

/** Resolves with the body of a response after its first chunk has arrived, or its end. */
async function withFirstByte(response: Response): Promise<ReadableStream<Uint8Array> | null> {
  if (response.body === null) {
    return null;
  }
  const isPassedOn = isUnique(response);
  const reader = (isPassedOn ? response.clone() : response).body!.getReader();
  const unread = [await reader.read()];
  if (isPassedOn) {
    reader.cancel().catch(() => undefined);
    return response.body;
  }
  const next = async (): Promise<IteratorResult<Uint8Array, unknown>> =>
    unread.pop() ?? reader.read();
  return streamOf({ next }, (reason) => reader.cancel(reason));
}
