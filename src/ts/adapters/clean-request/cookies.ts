/**
 * The cookie filter of `cleanRequest` and `keepCookies`. If any part of an app sees a cookie that
 * the cache does not, a user's response is shared. So each copy of the header is changed. Where
 * other code may have run before, `keepCookies` removes only analytics cookies.
 */

import { kindOf, wrongType } from '../../base/errors.js';
import { warnOnce } from '../../base/warning.js';
import { anyOf } from '../../http/rules/request-fields.js';
import { analyticsCookies } from '../analytics-cookies.js';

/** Returns what remains of a `Cookie` header, which may be `''`. */
export type CookieFilter = (header: string) => string;

const PREFIXES = ['', '__Secure-', '__Host-'];
const USAGE = "pass the names of your app's cookies, as in keepCookies(['session', 'cart'])";

/** The filters of one `keepCookies`. */
export interface CookieFilters {
  /** For a request that no other code has seen. */
  readonly first: CookieFilter;
  /** For any other. An unlisted cookie may be a session that was read, so the cache must see it. */
  readonly late: CookieFilter;
}

/** Returns the filters for a list of names. Throws with `label` and `usage` if it is invalid. */
export function filtersOf(names: unknown, label = 'names', usage = USAGE): CookieFilters {
  if (!Array.isArray(names)) {
    throw wrongType(`${label} is ${kindOf(names)}, not an array; ${usage}`);
  }
  const starts: string[] = [];
  for (const [at, name] of (names as unknown[]).entries()) {
    if (typeof name !== 'string' || name === '') {
      throw wrongType(`${label}[${at}] is ${name === '' ? 'empty' : kindOf(name)}; ${usage}`);
    }
    starts.push(...PREFIXES.map((prefix) => prefix + name));
  }
  const listed = [...(names as string[])];
  const analytics = anyOf(analyticsCookies, '');
  const isListed = (cookie: string): boolean => starts.some((start) => cookie.startsWith(start));
  const ofListed = keeping(isListed);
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
    // A guest's header has none of the names, and need not be parsed.
    first: (header) => (listed.some((name) => header.includes(name)) ? ofListed(header) : ''),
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
