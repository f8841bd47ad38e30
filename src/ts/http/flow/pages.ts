/** Navigations: the app shell, the offline page, and stored pages that were redirected. */

import type { HandlerContext, RouteCall } from '../rules/types.js';
import { folderOf, type PrecacheList } from '../storage/precache-list.js';
import { inPlace } from './responses.js';

/** What is used of a precache. */
interface Precache {
  readonly list: PrecacheList;
  match(url: string, context?: HandlerContext): Promise<Response | undefined>;
}

/** How long a page waits for the browser to follow the redirect to it. */
const FOLLOW_MS = 10_000;

/** The pages of one handler. */
export class Pages {
  readonly #precache: Precache;
  readonly #offline: string | undefined;
  readonly #shell: string | undefined;
  readonly #except: readonly ((call: RouteCall) => unknown)[];
  /** Pages by the URL to which the browser was sent for them. */
  readonly #awaited = new Map<string, Response>();

  constructor(
    precache: Precache,
    offlinePage: string | undefined,
    appShell: string | undefined,
    except: readonly ((call: RouteCall) => unknown)[],
  ) {
    this.#precache = precache;
    this.#offline = offlinePage;
    this.#shell = appShell;
    this.#except = except;
  }

  /** Answers by `respond`. If that fails and `mayReplace` agrees, a precached file may stand in. */
  async answer(
    call: RouteCall,
    respond: (call: RouteCall) => Promise<Response>,
    mayReplace = (): boolean => true,
  ): Promise<Response> {
    const { request } = call;
    try {
      return this.#redirected(request) ?? this.#deliver(request, await respond(call));
    } catch (error) {
      const instead = !request.signal.aborted && mayReplace() && (await this.#instead(call));
      if (!instead) {
        throw error;
      }
      return instead;
    }
  }

  /**
   * Resolves with the response for a request that no route matches, if the app shell applies: its
   * own precached page, or the shell. A name with an extension may be a file: it gets no shell.
   */
  async shell(call: RouteCall): Promise<Response | undefined> {
    const { request, url, event } = call;
    if (!this.#isOfShell(call)) {
      return undefined;
    }
    const own = await this.#similar(call);
    const isFile = /\.\w+$/.test(url.pathname);
    return own ?? (isFile ? undefined : this.#page(this.#shell, request, event));
  }

  /** Returns the page to which the browser has just been redirected, once. */
  #redirected({ mode, method, url }: Request): Response | undefined {
    const at = url.split('#', 1)[0]!;
    const page = mode === 'navigate' && method === 'GET' ? this.#awaited.get(at) : undefined;
    return page && (this.#awaited.delete(at), page);
  }

  /** Resolves with what replaces a request that has failed, if anything does. */
  async #instead(call: RouteCall): Promise<Response | undefined> {
    const { request, event } = call;
    const shell = this.#isOfShell(call) ? this.#shell : undefined;
    return (await this.#similar(call)) ?? this.#page(shell ?? this.#offline, request, event);
  }

  /**
   * Returns a response as browsers accept it. If it was redirected, and its relative links need the
   * other URL, the browser is sent there.
   */
  #deliver(request: Request, response: Response): Response {
    const page = inPlace(request, response);
    const isPage = page !== response && request.mode === 'navigate';
    if (!isPage || folderOf(response.url) === folderOf(request.url)) {
      return page;
    }
    const target = new URL(response.url);
    target.search ||= new URL(request.url).search;
    this.#awaited.set(target.href, page);
    setTimeout(() => this.#awaited.delete(target.href), FOLLOW_MS);
    return Response.redirect(target);
  }

  #isOfShell(call: RouteCall): boolean {
    const { mode, method } = call.request;
    const isPage = this.#shell !== undefined && mode === 'navigate' && method === 'GET';
    return isPage && !this.#except.some((matches) => matches(call));
  }

  /** Resolves with the precached file that servers commonly give for the URL. */
  async #similar({ request, url, event }: RouteCall): Promise<Response | undefined> {
    const listed =
      request.method === 'GET' ? this.#precache.list.findSimilar(request)?.url : undefined;
    if (listed === undefined) {
      return undefined;
    }
    if (request.mode === 'navigate' && folderOf(listed) !== folderOf(url.href)) {
      // From `/docs` to `/docs/`, where the relative links of the page are right.
      return Response.redirect(folderOf(listed) + url.search);
    }
    const file = await this.#precache.match(listed, event);
    return file && this.#deliver(request, file);
  }

  /** Resolves with a precached page for a navigation, which keeps its URL. */
  async #page(
    url: string | undefined,
    request: Request,
    event: HandlerContext | undefined,
  ): Promise<Response | undefined> {
    const isPage = url !== undefined && request.mode === 'navigate';
    const page = isPage ? await this.#precache.match(url, event) : undefined;
    return page && inPlace(request, page);
  }
}
