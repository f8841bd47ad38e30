/**
 * `keepCookies` without a framework. If any part of an app sees a cookie that the cache does not,
 * a user's response is shared. So each copy of the header is changed.
 */

import { kindOf, wrongType } from '../../base/errors.js';

/** Returns what remains of a `Cookie` header, which may be `''`. */
export type CookieFilter = (header: string) => string;

/** The places where a request of Node has its cookies. Imitations lack the last two. */
export interface NodeCookies {
  readonly headers: Record<string, string | string[] | undefined>;
  readonly headersDistinct?: Record<string, string[] | undefined>;
  readonly rawHeaders?: string[];
}

const PREFIXES = ['', '__Secure-', '__Host-'];
const USAGE = "pass the names of your app's cookies, as in keepCookies(['session', 'cart'])";

/** Returns the filter for a list of names; throws if the list is invalid. */
export function filterOf(names: unknown): CookieFilter {
  if (!Array.isArray(names)) {
    throw wrongType(`names is ${kindOf(names)}, not an array; ${USAGE}`);
  }
  const starts: string[] = [];
  for (const [at, name] of (names as unknown[]).entries()) {
    if (typeof name !== 'string' || name === '') {
      throw wrongType(`names[${at}] is ${name === '' ? 'empty' : kindOf(name)}; ${USAGE}`);
    }
    starts.push(...PREFIXES.map((prefix) => prefix + name));
  }
  return (header) =>
    header
      .split(';')
      .map((cookie) => cookie.trim())
      .filter((cookie) => starts.some((start) => cookie.startsWith(start)))
      .join('; ');
}

/** Returns the error for a `keepCookies` that runs too late. */
export function notFirst(): Error {
  return wrongType(
    'keepCookies must run first, since earlier middleware sees the cookies that it removes; ' +
      'add it to the outermost app, before all other middleware and plugins',
  );
}

/** Throws if a cookie parser or a session of Express or Fastify has seen the request. */
export function checkUnparsed(request: object): void {
  const { cookies, session } = request as { cookies?: object | null; session?: object | null };
  if (cookies || session) {
    throw notFirst();
  }
}

/** Filters the cookies of Node's request. No empty header remains, since that counts as one. */
export function filterInNode(request: NodeCookies, filter: CookieFilter): void {
  const { headers, rawHeaders = [] } = request;
  const isCookieAt = (at: number): boolean => at % 2 === 0 && /^cookie$/i.test(rawHeaders[at]!);
  if (headers['cookie'] === undefined && !rawHeaders.some((_, at) => isCookieAt(at))) {
    return;
  }
  // Node builds this at its first use, and fails if `rawHeaders` has become shorter by then.
  const { headersDistinct = {} } = request;
  const kept = filter([headers['cookie'] ?? []].flat().join('; '));
  let rawName = 'Cookie';
  for (let at = rawHeaders.length - 2; at >= 0; at -= 2) {
    if (isCookieAt(at)) {
      rawName = rawHeaders[at]!;
      rawHeaders.splice(at, 2);
    }
  }
  if (kept === '') {
    delete headers['cookie'];
    delete headersDistinct['cookie'];
  } else {
    headers['cookie'] = kept;
    headersDistinct['cookie'] = [kept];
    rawHeaders.push(rawName, kept);
  }
}
