/** Creates the responses for clients. */

import { cacheStatus } from '../rules/cache-status.js';
import type { Exchange } from './exchange.js';
import { COOKIES, without } from '../rules/head.js';
import { NULL_BODY, type Answer } from './network.js';
import type { StoredRecord } from '../storage/record.js';
import type { StoredBody } from '../storage/response-store.js';
import { headPairs, type CacheStatusParts } from '../rules/rules.js';

/** Parameters for `Cache-Status` and for the event of a served response. */
export interface StatusParts extends Omit<CacheStatusParts, 'cache'> {
  readonly isStale?: boolean;
  readonly reason?: string | undefined;
  /** `Set-Cookie` lines of the origin's response that only this client gets. */
  readonly own?: string | undefined;
}

/** Fields about the length of the body, which are wrong for a part of it or for no body. */
const OF_THE_BODY = ['content-length', 'content-range', 'transfer-encoding'];

/** For a stored part whose `Range` was the same as that of the request. */
const AS_IT_IS = { kind: 'whole' } as const;

/**
 * Resolves with the stored response for a request; `undefined` if its body is missing or a plugin
 * rejects it.
 */
export async function serve(
  exchange: Exchange,
  record: StoredRecord,
  parts: StatusParts = {},
): Promise<Response | undefined> {
  let served: Response | null | undefined = await respond(exchange, record, parts);
  if (served === undefined) {
    return undefined;
  }
  for (const plugin of exchange.plugins('cachedResponseWillBeUsed')) {
    const call = { ...exchange.call(), cachedResponse: served };
    served = await plugin.cachedResponseWillBeUsed!(call);
    if (served === null || served === undefined) {
      return undefined;
    }
  }
  exchange.isServed = true;
  const isStale = parts.isStale === true;
  const why = isStale ? 'stale' : 'fresh';
  exchange.emit(isStale ? 'stale' : 'hit', parts.reason ?? why);
  exchange.engine.counts.bytesServed += exchange.servedBytes;
  return served;
}

/** Resolves with the stored response, `undefined` if its body is missing. */
async function respond(
  exchange: Exchange,
  record: StoredRecord,
  parts: StatusParts,
): Promise<Response | undefined> {
  const { rules, head, bucket, request } = exchange;
  if (record.isOpaque) {
    const held = await bucket.read(record);
    return held instanceof Response ? held : undefined;
  }
  const fields = rules.headersToServe(record, exchange.now());
  const make = (
    status: number,
    body: StoredBody | null,
    headers = fields,
    statusText = '',
  ): Response => {
    const response = new Response(body as BodyInit | null, {
      status,
      statusText,
      headers: headersOf(headers, exchange, { hit: true, ...parts }),
    });
    return named(response, record.finalUrl ?? head.url, record.finalUrl !== undefined);
  };
  const bare = without(fields, ...OF_THE_BODY);
  const hasBody = request.method !== 'HEAD' && !NULL_BODY.includes(record.status);
  const isValid = rules.validates(head, record);
  if ((isValid || !hasBody) && (await bucket.isDeleted())) {
    return undefined;
  }
  if (isValid) {
    return make(304, null, bare);
  }
  const { status, statusText } = record;
  const isAsIs = record.part !== undefined && record.part.asked === request.headers.get('range');
  const range = isAsIs ? AS_IT_IS : rules.range(head, record, record.bytes);
  if (range.kind === 'unsatisfiable') {
    return make(416, null, `${bare}content-range:${range.contentRange}\n`);
  }
  if (!hasBody) {
    return make(status, null, fields, statusText);
  }
  if (range.kind === 'part') {
    const { start, end, contentRange } = range;
    const body = await bucket.read(record, { start, end: end - 1 });
    const length = `content-length:${end - start}\n`;
    exchange.servedBytes = end - start;
    return body === undefined
      ? undefined
      : make(206, bodyOf(body), `${bare}content-range:${contentRange}\n${length}`);
  }
  const body = await bucket.read(record);
  exchange.servedBytes = record.bytes;
  return body === undefined ? undefined : make(status, bodyOf(body), fields, statusText);
}

/** Returns a response from the network with `Cache-Status` added, and with `body`. */
export function passOn(
  exchange: Exchange,
  { response, body: whole, headers }: Answer,
  body: ReadableStream<Uint8Array> | null,
  parts: Omit<CacheStatusParts, 'cache'>,
): Response {
  const { engine, request } = exchange;
  const { status, statusText } = response;
  const isUntouched = body === whole && whole === response.body;
  // Opaque responses, errors and opaque redirects cannot be copied.
  if (status < 200 || (isUntouched && engine.config.cacheStatus === false)) {
    return response;
  }
  const made = new Response(NULL_BODY.includes(status) ? null : body, {
    status,
    statusText,
    headers: headersOf(headers, exchange, { fwdStatus: status, ...parts }),
  });
  return named(made, response.url === '' ? request.url : response.url, response.redirected);
}

/** Returns the response 504 for a request that the cache cannot answer. */
export function gatewayTimeout(exchange: Exchange, reason: string): Response {
  const headers = headersOf('', exchange, { fwd: 'request', detail: reason });
  const made = new Response(null, { status: 504, statusText: 'Gateway Timeout', headers });
  return named(made, exchange.request.url);
}

/** Returns the header fields with `Cache-Status` added. */
function headersOf(text: string, { engine, strategy }: Exchange, parts: StatusParts): Headers {
  const headers = new Headers();
  const { own } = parts;
  for (const [name, value] of headPairs(own ? text.replace(COOKIES, '') + own : text)) {
    headers.append(name, value);
  }
  const cache = engine.config.cacheStatus;
  if (cache !== false) {
    const detail = parts.detail ?? strategy;
    const member = { ...parts, cache, detail: detail || undefined };
    headers.append('cache-status', cacheStatus(member));
  }
  return headers;
}

function bodyOf(body: StoredBody | Response): StoredBody | null {
  return body instanceof Response ? body.body : body;
}

/** Sets the URL of a response, which the constructor leaves empty. */
function named(response: Response, url: string, redirected = false): Response {
  return Object.defineProperties(response, {
    url: { value: url, configurable: true },
    redirected: { value: redirected, configurable: true },
  });
}
