/**
 * How a strategy meets a link that is handed back to Firefox (`links.ts`). It runs as usual, so
 * hits and fallbacks stay. When it asks the network, the browser sends the link instead, and the
 * strategy gets the page from the browser's HTTP cache, which costs no second request.
 */

import { pause, within } from '../../base/waiting.js';
import { isReusable, peek, type Network } from '../flow/network.js';
import type { RouteCall } from '../rules/types.js';
import { askForSignOfLife } from './host.js';
import type { Links } from './links.js';
import type { Clients, WorkerEvent } from './worker-scope.js';

declare const clients: Clients;

/** How long a strategy waits for the page that the browser is loading. */
const LOAD_MS = 20_000;
/** The time between two looks for that page. Firefox's `clients.get` does not wait for it. */
const POLL_MS = 50;

/** The link whose page a strategy waits for, by its URL. */
const awaited = new Map<string, Request>();

/** Returns a network in place of one that ends in the browser's own `fetch`. */
export type Guard = (network: Network) => Network;

/** The guard for requests that need none. */
export const unguarded: Guard = (network) => network;

/** Resolves as `answer` does, or hands the link back if `answer` asks a guarded network for it. */
export function answerLink(
  links: Links,
  call: RouteCall,
  answer: (guard: Guard) => Promise<Response>,
): Promise<Response> {
  // This request may wait for that strategy, as when a sign-in at another site has led back here.
  awaited.delete(call.request.url);
  if (!links.mayBeForeign(call)) {
    return answer(unguarded);
  }
  return new Promise((resolve, reject) => {
    let phase: 'open' | 'answered' | 'handed back' = 'open';
    const guard: Guard = (network) => async (request) => {
      // A copy has the app's own headers, and counts as the site's own in every browser.
      if (request.mode !== 'navigate' || (await isPassedOn(request, () => phase !== 'open'))) {
        return phase === 'handed back' ? unstorable(204) : network(request);
      }
      if (phase !== 'open') {
        return unstorable(204);
      }
      phase = 'handed back';
      const left = new Promise<WorkerEvent>((onLeft) => {
        resolve(links.handBack(request, onLeft));
      });
      return copyOf(request, left);
    };
    const deliver = async (response: Response): Promise<void> => {
      if (phase === 'handed back') {
        // A response is stored while it is read.
        await response.body?.pipeTo(new WritableStream());
      } else {
        phase = 'answered';
        resolve(response);
      }
    };
    const work = answer(guard).then(deliver).catch(reject);
    call.event?.waitUntil?.(work);
  });
}

/** Resolves with whether the worker sends a link itself after all. */
async function isPassedOn(request: Request, isAnswered: () => boolean): Promise<boolean> {
  // The browser would show its copy, which may be outdated or the last user's. A host that allows
  // such reuse does not act on the URL.
  const copy = await peek(request.url, request.headers);
  copy?.body?.cancel().catch(() => undefined);
  if (copy?.ok && isReusable(copy.headers)) {
    return true;
  }
  const sign = await askForSignOfLife().catch(() => undefined);
  // A bookmark still refreshes a stored page, and gets it in place of a server error.
  return !sign || (!request.referrer && (isAnswered() || sign.status >= 500));
}

/** Resolves with the page that the browser has loaded for a link. */
async function copyOf(link: Request, left: Promise<WorkerEvent>): Promise<Response> {
  const { url, headers } = link;
  const findPage = async ({ resultingClientId }: WorkerEvent): Promise<boolean> => {
    while (awaited.get(url) === link) {
      if (await clients.get(resultingClientId)) {
        return true;
      }
      await pause(POLL_MS);
    }
    return false;
  };
  awaited.set(url, link);
  const isLoaded = await within(LOAD_MS, left.then(findPage));
  if (awaited.get(url) === link) {
    awaited.delete(url);
  }
  if (!isLoaded) {
    // It was redirected, saved as a file or cancelled, so the browser's copy may be an earlier one.
    return unstorable(204);
  }
  return (await peek(url, headers)) ?? unstorable(200);
}

/** Returns a response that is not stored. With the status 200, it removes the stored one. */
const unstorable = (status: number): Response =>
  new Response(null, { status, headers: { 'cache-control': 'no-store' } });
