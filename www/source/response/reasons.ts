/** Puts into words why a cache has asked the server. Its events only say that it has. */

import type { Question, Span } from './explanation';
import { inWords } from './time-line';
import type { Trial } from './trial';

/** What is known when the cache has answered. */
export interface Facts extends Question {
  readonly trial: Trial;
  readonly isStored: boolean;
  /** The parameter `fwd` of `Cache-Status`. */
  readonly forward: string | undefined;
  readonly spans: readonly Span[];
  /** The age at the second request and at the first, in seconds. */
  readonly age: number;
  readonly firstAge: number;
}

/** Returns those directives of `Cache-Control` that match `names`, or `''`. */
export function directives(headers: Headers, names: RegExp): string {
  const all = (headers.get('cache-control') ?? '').split(',').map((one) => one.trim());
  return all.filter((one) => names.test(one.toLowerCase())).join(', ');
}

/** Whether the response's `Vary` names `Cookie`. */
export const variesByCookie = (response: Headers): boolean =>
  /(^|,)\s*cookie\s*(,|$)/i.test(response.get('vary') ?? '');

/** Returns the directives of the response that forbid serving it stale, or `''`. */
export function againstStale({ trial, cache }: Facts): string {
  const forbids =
    cache === 'shared'
      ? /^(no-cache$|must-revalidate|proxy-revalidate|s-maxage)/
      : /^(no-cache$|must-revalidate)/;
  return directives(trial.response, forbids);
}

/** Returns why the server was needed. `isWhole` says that it had to send the whole response. */
export function whyAsked(facts: Facts, isWhole: boolean): string[] {
  const { pasted, trial, isStored, forward } = facts;
  const { method } = pasted.request;
  const { status } = pasted.response;
  if (method === 'HEAD') {
    return ['A response to HEAD has no body, so it is not stored. Try the same headers with GET.'];
  }
  if (method !== 'GET') {
    return [`A cache answers only GET and HEAD, so a ${method} always goes to the server.`];
  }
  if (directives(trial.request, /^only-if-cached/) !== '') {
    return ['The request says only-if-cached, so it never fetches a response to store.'];
  }
  if (!isStored) {
    const confirms = 'A 304 only confirms a stored response. Paste the 200 that came before it.';
    return [status === 304 ? confirms : 'Nothing is stored, so each request goes to the server.'];
  }
  if (forward === 'partial') {
    return ["Only a part is stored, and the request's Range does not ask for that part."];
  }
  const hasValidator = trial.response.has('etag') || trial.response.has('last-modified');
  const whole = hasValidator
    ? `A 304 cannot confirm this ${status}, so the server sends all of it again.`
    : 'It has no ETag or Last-Modified, so the server sends all of it again.';
  return [whyNotFresh(facts), ...(isWhole ? [whole] : [])];
}

function whyNotFresh({ trial, cache, forward, spans, age, firstAge }: Facts): string {
  const { request, response } = trial;
  if (directives(response, /^no-cache$/) !== '') {
    return 'The response says no-cache, so the server is asked before each use.';
  }
  if (forward === 'request') {
    if (cache === 'browser' && variesByCookie(response)) {
      return 'It has Vary: Cookie, and a script in a browser cannot compare cookies. A server can.';
    }
    const said = directives(request, /^(no-cache|no-store|max-age|min-fresh)/);
    const other = [...request.keys()].filter((name) => /^(pragma|if-|range)/.test(name));
    const cause = said === '' ? other.join(', ') || 'its headers' : `Cache-Control: ${said}`;
    return `The stored response is not used as it is, because of the request: ${cause}.`;
  }
  const fresh = spans.find(({ kind }) => kind === 'fresh');
  if (fresh !== undefined) {
    return `It is stale: it is ${inWords(age)} old, and was fresh for ${inWords(fresh.to)}.`;
  }
  const lifetime = directives(response, cache === 'shared' ? /^(s-maxage|max-age)/ : /^max-age/);
  const expires = response.has('expires') ? `Expires: ${response.get('expires')!}` : '';
  const stated = lifetime || expires;
  if (stated === '') {
    return 'It is stale, because it has no max-age or Expires, and no guessed lifetime is left.';
  }
  const old = firstAge > 0 ? `, and its Age is ${inWords(firstAge)}` : '';
  return `It is not fresh enough even when it arrives: it has ${stated}${old}.`;
}

/** Returns why the stored response does not stand in for a server that is down. */
export function whyNotStale(facts: Facts): string {
  const { cache, forward } = facts;
  const said = againstStale(facts);
  if (said !== '') {
    return `The response says ${said}, which forbids serving it stale.`;
  }
  return forward === 'stale' && cache === 'server'
    ? 'On a server, a private cache serves it stale only within stale-if-error.'
    : 'The request does not accept the stored response instead.';
}
