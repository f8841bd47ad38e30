/**
 * `keepCookies` without a framework. If any part of an app sees a cookie that the cache does not,
 * a user's response is shared. So each copy of the header is changed, and where other code may have
 * run before, only analytics cookies are removed.
 */

import { kindOf, wrongType } from '../../base/errors.js';
import { warnOnce } from '../../base/warning.js';
import { anyOf } from '../../http/rules/request-fields.js';
import { analyticsCookies } from '../analytics-cookies.js';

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

/** The filters of one `keepCookies`. */
export interface CookieFilters {
  /** For a request that no other code has seen. */
  readonly first: CookieFilter;
  /** For any other. An unlisted cookie may be a session that was read, so the cache must see it. */
  readonly late: CookieFilter;
}

/** Returns the filters for a list of names; throws if the list is invalid. */
export function filtersOf(names: unknown): CookieFilters {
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
  const analytics = anyOf(analyticsCookies, '');
  const isListed = (cookie: string): boolean => starts.some((start) => cookie.startsWith(start));
  const mayHaveBeenRead = (cookie: string): boolean => {
    if (cookie === '' || analytics.test(cookie.split('=', 1)[0]!)) {
      return false;
    }
    warnOnce(
      'keepCookies removes only analytics cookies, because other code may have read the request ' +
        'before. Visitors with other cookies get no hits from ttl. Use the option ignoreCookies ' +
        'instead, which works wherever your middleware is',
    );
    return true;
  };
  return {
    first: keeping(isListed),
    late: keeping((cookie) => isListed(cookie) || mayHaveBeenRead(cookie)),
  };
}

function keeping(isKept: (cookie: string) => boolean): CookieFilter {
  return (header) =>
    header
      .split(';')
      .map((cookie) => cookie.trim())
      .filter(isKept)
      .join('; ');
}

/** Whether Express has handed Node's request on to another framework. */
export const isFromExpress = (request: unknown): boolean => 'app' in (Object(request) as object);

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
