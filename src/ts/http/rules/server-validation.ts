/** Revalidation outside browsers, where no HTTP cache stands behind `fetch`. */

import { isNode } from '../../base/platform.js';
import { seesCookies } from './fields.js';

/**
 * Whether the validators of a redirected response are worth sending. A target with a query of its
 * own is usually signed, and never comes again. In a browser, its own cache revalidates the target.
 */
export function mayValidateTarget(url: string, finalUrl: string): boolean {
  const query = queryOf(finalUrl);
  return seesCookies() && (query === undefined || query === queryOf(url));
}

/** Not by `URL`, which throws for a damaged record. */
const queryOf = (url: string): string | undefined => /^[^?#]*\?([^#]+)/.exec(url)?.[1];

/**
 * Returns the header lines to send with validators, for a request with these `headers`.
 *
 * Node's `fetch` adds `Cache-Control: no-cache` to validators unless that field is set, and Express
 * and Koa then never answer 304. `max-age=0` prevents that, but makes a shared cache on the way ask
 * its own origin. So other runtimes do not send it.
 */
export function linesForValidators(headers: HeadersInit): string {
  // A window of Electron has Node, but the browser's `fetch`.
  if (!isNode() || !seesCookies()) {
    return '';
  }
  const own = new Headers(headers);
  return own.has('cache-control') || own.has('pragma') ? '' : 'cache-control:max-age=0\n';
}
