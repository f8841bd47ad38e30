/**
 * Separates a handler's response from the fields that hooks and middleware add for one request,
 * such as session cookies, request ids, rate limits and CORS headers.
 *
 * The cache stores the handler's response, because the middleware runs again for each hit. The
 * final response determines whether it may be stored, and for which clients.
 */

import { HANDLER_FIELD as NOTE } from '../http/rules/app-rules.js';

/** The status and the fields of a response. */
export interface Head {
  readonly status: number;
  readonly headers: Headers;
}

/** A response as its handler has made it. */
export interface HandlerResponse extends Head {
  /** The fields that were set before the handler ran. */
  readonly before: Headers;
  readonly body?: ReadableStream<Uint8Array> | undefined;
  readonly kind?: BodyKind;
}

/** The type of a handler's body. The layers around the handler get the same kind for a hit. */
type BodyKind = 'bytes' | 'none' | 'text';

/** A handler's change of a field, if the stored value does not show it. `null`: removed. */
type Change = readonly [name: string, value: string | null, isAppended?: true];

/** The facts about the handler's response that the stored one has in the field {@link NOTE}. */
type Note = readonly [kind?: BodyKind, ...changes: Change[]];

/** Tells the cache that a cookie is set, without its value. No client gets it. */
const SOME_COOKIE = 'tidecache=';

/** Fields that say how a response is cached. Their last value counts. */
const OF_CACHING = /(cache|surrogate)-control$|^(cache-tag|expires|vary)$/;

/** Fields that describe the body. They are stored also if they were set before the handler. */
const OF_THE_BODY = /^content-(?!security)|^(age|date|etag|last-modified|location)$/;

/** Whether a stale response may be served in place of one with this status (RFC 5861, 4). */
export const isFailure = (status: number): boolean => [500, 502, 503, 504].includes(status);

/** Returns the response that the cache gets. `last` is the response as it is sent. */
export function forCache(made: HandlerResponse, last: Head): Response {
  const { status, headers, before } = made;
  const isRefused = last.status !== status || isFailure(status) || hasNonce(made, last);
  const caching = isRefused ? new Headers({ 'cache-control': 'no-store' }) : last.headers;
  const stored = new Headers();
  const changes: Change[] = [];
  for (const name of namesOf(before, headers, caching)) {
    if (name === 'set-cookie' || name === NOTE) {
      continue;
    }
    const [old, value] = [before.get(name), headers.get(name)];
    const hasOld = value === old || (old !== null && value?.startsWith(`${old}, `) === true);
    const isOwn = hasOld && !OF_THE_BODY.test(name);
    const kept = OF_CACHING.test(name) ? caching.get(name) : isOwn ? null : value;
    if (kept !== null) {
      stored.set(name, kept);
    }
    if (isOwn && (kept !== null || value !== old)) {
      changes.push([name, value?.slice(`${old}, `.length) ?? '', true]);
    } else if (!isOwn && (kept !== value || value === null)) {
      changes.push([name, value]);
    }
  }
  for (const cookie of cookiesOf(made, last)) {
    stored.append('set-cookie', cookie);
  }
  if (status !== 304) {
    stored.set(NOTE, JSON.stringify([made.kind ?? 'bytes', ...changes]));
  }
  const body = [204, 205, 304].includes(status) ? null : made.body;
  return new Response(body, { status, headers: stored });
}

/**
 * Returns the cache's view of a 304, an error or a HEAD response before it is sent. Middleware may
 * still make the response private, so it updates only the lifetime and the validators.
 */
export function earlyForCache(made: HandlerResponse): Response {
  const { status, headers } = forCache(made, made);
  for (const name of namesOf(headers)) {
    // The stored `Vary` is kept, because it includes the names that middleware adds later.
    if (name === 'vary' || isUnrelated(name)) {
      headers.delete(name);
    }
  }
  return new Response(null, { status, headers });
}

/**
 * Returns the fields that the handler of a stored response would leave. `before` has the fields of
 * this request; `replaced` is its 304 or error, if the handler has run.
 */
export function fromCache(response: Response, before: Headers, replaced?: Head): Headers {
  const [, ...changes] = noteOf(response);
  const headers = new Headers(before);
  for (const name of namesOf(response.headers)) {
    if (name !== NOTE && !changes.some(([changed]) => changed === name)) {
      headers.set(name, response.headers.get(name)!);
    }
  }
  for (const [name, value, isAppended] of changes) {
    if (value === null) {
      headers.delete(name);
    } else if (!isAppended) {
      headers.set(name, value);
    } else if (value !== '') {
      headers.append(name, value);
    }
  }
  replaced?.headers.forEach((value, name) => {
    if (replaced.status === 304 && isUnrelated(name) && value !== before.get(name)) {
      headers.set(name, value);
    }
  });
  headers.delete('set-cookie');
  const cookies = (replaced?.headers ?? before).getSetCookie();
  for (const cookie of new Set([...cookies, ...response.headers.getSetCookie()])) {
    if (cookie !== SOME_COOKIE) {
      headers.append('set-cookie', cookie);
    }
  }
  return headers;
}

/** Returns the type of the handler's body for a stored response. */
export const kindOf = (response: Response): BodyKind => noteOf(response)[0] ?? 'bytes';

/** Returns the names of all fields. It is a copy, so fields may be removed during an iteration. */
export function namesOf(...all: Headers[]): ReadonlySet<string> {
  const names = new Set<string>();
  for (const headers of all) {
    headers.forEach((_, name) => names.add(name));
  }
  return names;
}

/** Returns the fields of a message of Node, without those that concern only one connection. */
export function headersOf(fields: Record<string, number | string | string[] | undefined>): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(fields)) {
    // HTTP/2 has pseudo-fields such as `:path`.
    if (!/^(:|(connection|keep-alive|transfer-encoding|te|trailer|upgrade)$)/.test(name)) {
      for (const one of [value ?? []].flat()) {
        headers.append(name, String(one));
      }
    }
  }
  return headers;
}

/** Whether a field is no cookie, and describes neither the body nor its caching. */
function isUnrelated(name: string): boolean {
  return name !== 'set-cookie' && !OF_CACHING.test(name) && !OF_THE_BODY.test(name);
}

function noteOf({ headers }: Response): Note {
  return JSON.parse(headers.get(NOTE) ?? '[]') as Note;
}

/** Returns the handler's cookies, and a placeholder if hooks or middleware have set others. */
function cookiesOf({ headers, before }: HandlerResponse, last: Head): string[] {
  const earlier = before.getSetCookie();
  const own = headers.getSetCookie().filter((one) => !earlier.includes(one));
  return last.headers.getSetCookie().every((one) => own.includes(one))
    ? own
    : [...own, SOME_COOKIE];
}

/** Whether a nonce of a `Content-Security-Policy` would be stored, in the field or in a page. */
function hasNonce({ status, headers, before }: HandlerResponse, last: Head): boolean {
  const isPage = status !== 304 && /html|xml/i.test(headers.get('content-type') ?? 'html');
  return ['content-security-policy', 'content-security-policy-report-only'].some((name) => {
    const own = headers.get(name) === before.get(name) ? null : headers.get(name);
    return /'nonce-/i.test(`${own} ${isPage ? last.headers.get(name) : ''}`);
  });
}
