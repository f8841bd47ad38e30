/** Creates the responses for clients. */

import {
  cacheStatus,
  COOKIES,
  headPairs,
  without,
  type CacheStatusParts,
} from '../rules/fields.js';
import type { StoredRecord } from '../storage/record.js';
import type { StoredBody } from '../storage/response-store.js';
import type { Exchange } from './exchange.js';
import { isOwn, type Answer } from './network.js';
import { isUnique, isWorker, NULL_BODY, responseOf } from './responses.js';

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
    const head = {
      status,
      statusText,
      headers: headersOf(headers, exchange, { hit: true, ...parts }),
    };
    const { finalUrl, type = isOwn(finalUrl ?? record.url) ? 'basic' : 'cors' } = record;
    const origin = { url: finalUrl ?? exchange.head.url, redirected: finalUrl !== undefined, type };
    return responseOf(body as BodyInit | null, head, origin);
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
    const body = await bucket.read(record, range);
    const length = `content-length:${end - start}\n`;
    exchange.servedBytes = end - start;
    return body === undefined
      ? undefined
      : make(206, bodyOf(body), `${bare}content-range:${contentRange}\n${length}`);
  }
  const body = await bucket.read(record);
  exchange.servedBytes = record.bytes;
  // The browser's own response was stored. It refuses one of the type `cors` in other modes.
  const isOriginal = isWorker() && body instanceof Response && body.url !== '';
  if (isOriginal && (body.type !== 'cors' || /cors/.test(request.mode))) {
    return body;
  }
  return body === undefined ? undefined : make(status, bodyOf(body), fields, statusText);
}

/** Returns a response from the network with `Cache-Status` added, and with `body`. */
export function passOn(
  exchange: Exchange,
  { response, body: whole, status, headers }: Answer,
  body: ReadableStream<Uint8Array> | null,
  parts: Omit<CacheStatusParts, 'cache'>,
): Response {
  const { engine, request } = exchange;
  const { url, redirected, type, statusText } = response;
  const isUntouched = body === whole && whole === response.body;
  if (status === 0 || isUnique(response) || (isUntouched && engine.config.cacheStatus === false)) {
    return response;
  }
  const fields = headersOf(headers, exchange, { fwdStatus: status, ...parts });
  const origin = { url: url || request.url, redirected, type };
  return responseOf(body, { status, statusText, headers: fields }, origin);
}

/** Returns the response 504 for a request that the cache cannot answer. */
export function gatewayTimeout(exchange: Exchange, reason: string): Response {
  const headers = headersOf('', exchange, { fwd: 'request', detail: reason });
  const origin = { url: exchange.request.url, redirected: false, type: 'default' } as const;
  return responseOf(null, { status: 504, statusText: 'Gateway Timeout', headers }, origin);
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
