/**
 * The links that a service worker hands back to Firefox.
 *
 * A navigation that a worker passes on reaches the host with `Sec-Fetch-Site: same-origin` there,
 * even from another site, which defeats checks against CSRF. Navigation preload does the same. Only
 * a navigation that the worker leaves alone is sent as it is. But the worker has to decide that at
 * once, and cannot know whether the host is up. So:
 *
 * 1. The worker requests another URL of the host. If that fails, it goes on as usual.
 * 2. It redirects the navigation to its own URL, and leaves the next event to the browser.
 *
 * The link itself is sent once, as a one-time link needs. That rules WebKit out, which has already
 * sent it when it starts a worker. Chromium passes the header on.
 *
 * Without a referrer, a link looks like a bookmark, or like any link of a site that sends none. So
 * such a navigation is handed back only if its visitor gets the same page that way. Nothing shows
 * that a link of the site's own has been redirected through another site.
 */

import type { RouteCall } from '../rules/types.js';
import { hasQuery, type PrecacheList } from '../storage/precache-list.js';
import type { WorkerEvent } from './worker-scope.js';

/** How long the browser has to follow the redirect. If it is later, it is redirected again. */
const FOLLOW_MS = 3_000;

/** Called with the event that is left to the browser. */
type OnLeft = (event: WorkerEvent) => unknown;

/** The links of one `fetch` listener. */
export class Links {
  /** The ids of the pages that may be of another build. They need the host's unhashed files. */
  readonly newerPages = new Set<string>();
  readonly #list: PrecacheList;
  /** The navigations that have been redirected, by their URL. */
  readonly #redirected = new Map<string, OnLeft>();

  constructor(list: PrecacheList) {
    this.#list = list;
  }

  /**
   * Whether a request may be another site's link that Firefox would send as the site's own. A
   * precached URL does not count: the worker requests it anyway, so it cannot trigger an action.
   * Nor does a reload or Back, which would lose its `history.state` and scroll position. Back to
   * an entry of `pushState` loses them if its page is loaded again, because it looks like a link.
   */
  mayBeForeign({ request, url }: RouteCall): boolean {
    return (
      request.mode === 'navigate' &&
      request.method === 'GET' &&
      navigator.userAgent.includes('Firefox/') &&
      !request.referrer.startsWith(`${location.origin}/`) &&
      request.cache === 'default' &&
      (hasQuery(url) || !this.#list.findSimilar(request))
    );
  }

  /** Returns the response that makes the browser send a navigation itself. */
  handBack({ url }: Request, onLeft: OnLeft): Response {
    this.#redirected.set(url, onLeft);
    // The response is dropped if the worker has answered meanwhile.
    setTimeout(() => this.#redirected.delete(url), FOLLOW_MS);
    return Response.redirect(url);
  }

  /** Takes an event if it follows {@link handBack}. The listener must then leave it alone. */
  takeEvent(event: WorkerEvent): boolean {
    const { url } = event.request;
    this.#redirected.get(url)?.(event);
    return this.#redirected.delete(url);
  }
}
