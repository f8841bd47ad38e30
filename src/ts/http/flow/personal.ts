/** Which responses a service worker may store while no page has named a user. */

import { BY_COOKIE, fieldOf } from '../rules/fields.js';
import type { Exchange } from './exchange.js';
import { isOwn, type Answer } from './network.js';
import { isBrowserWorker } from './responses.js';

const WITHOUT_USER =
  "it may be personal: call setUser in the page, with 'everybody' if the site has no accounts, " +
  'or send Cache-Control: public with a max-age';
const FOR_GUEST =
  'it may be personal, and nobody is signed in: if it is for everybody, send Cache-Control: ' +
  'public, without private or Vary: Cookie';

/** The destinations of files, which need no header that marks them as public. */
const FILES = /^(image|font|style|script|audio|video|track|manifest|\w*work(er|let))$/;
/** Header lines that let a CDN give a response to everybody, unless it is private. */
const FOR_ALL = /^(cache-control:.*(public|max-?age=0*[1-9])|last-modified:)/im;
const PRIVATE = /^cache-control:.*\bprivate\b/im;

/** Returns why a response may be made for cookies that a worker cannot see, or `''`. */
export function personalRefusal(exchange: Exchange, answer: Answer): string {
  const { isListed, isPartitioned, request } = exchange;
  if (!isBrowserWorker() || isListed || isPartitioned || !sendsCookies(exchange)) {
    return '';
  }
  // The token is a part of the key.
  if (request.headers.has('authorization')) {
    return '';
  }
  const isPrivate = PRIVATE.test(answer.headers) || BY_COOKIE.test(answer.headers);
  if (exchange.isGuest) {
    return isPrivate || !suitsGuests(request, answer) ? FOR_GUEST : '';
  }
  const isBuiltFile = exchange.isBuilt && suitsGuests(request, answer);
  return isPrivate || !(isBuiltFile || isForEverybody(answer)) ? WITHOUT_USER : '';
}

/** Whether a CDN would store a response. That is enough for a guest, or for a built file. */
function suitsGuests({ destination }: Request, answer: Answer): boolean {
  return FILES.test(destination) || FOR_ALL.test(answer.headers) || expiresLater(answer);
}

/**
 * Whether a server lets shared caches serve a response without asking it. `public` alone does not
 * say so: Express sends `public, max-age=0` with every file, also with a user's own.
 */
function isForEverybody(answer: Answer): boolean {
  const control = fieldOf(answer.headers, 'cache-control') ?? '';
  const shared = /\bs-maxage="?(\d+)/i.exec(control)?.[1];
  if (shared !== undefined) {
    return Number(shared) > 0;
  }
  const seconds = /\bmax-age="?(-?\d+)/i.exec(control)?.[1];
  const hasLifetime = seconds === undefined ? expiresLater(answer) : Number(seconds) > 0;
  return hasLifetime && /\bpublic\b/i.test(control);
}

/** Whether `Expires` gives a lifetime. Servers send `0`, `-1` or their `Date` to forbid caching. */
function expiresLater({ headers, receivedAt }: Answer): boolean {
  const timeOf = (name: string): number => Date.parse(fieldOf(headers, name) ?? '');
  return timeOf('expires') > (timeOf('date') || receivedAt);
}

function sendsCookies({ config, request }: Exchange): boolean {
  const own = request.mode === 'navigate' ? undefined : config.fetchOptions?.credentials;
  const credentials = own ?? request.credentials;
  return credentials === 'include' || (credentials !== 'omit' && isOwn(request.url));
}
