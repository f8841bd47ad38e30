/** Says where Tidecache does less than RFC 9111 allows, because another cache may do more. */

import { CachePolicy } from 'tidecache/http';

import { againstStale, directives, variesByCookie, type Facts } from './reasons';

/**
 * Returns a sentence for each such rule that has applied. `refusal` is why the response was not
 * stored, and `hasFailed` says that the server was down and nothing was served instead.
 */
export function whereStricter(
  facts: Facts,
  refusal: string | undefined,
  hasFailed: boolean,
): string[] {
  const { trial, cache, isStored, forward } = facts;
  const { response } = trial;
  const isStaleOnServer = cache === 'server' && forward === 'stale';
  const hasLifetime =
    directives(response, /^(max-age|no-cache$)/) !== '' || response.has('expires');
  const isPublic = directives(response, /^public$/) !== '';
  const isOfUser = /cookie|credentials/.test(refusal ?? '');
  const risk = isOfUser ? " Another cache may pass one user's response on to the next." : '';
  const rules: [applies: boolean, allowed: string][] = [
    [refusal !== undefined && mayStore(facts, refusal), `storing this response.${risk}`],
    [
      isStored && cache === 'shared' && response.has('set-cookie') && isPublic,
      'serving Set-Cookie to other users. Tidecache leaves it out of hits.',
    ],
    [
      cache === 'browser' && forward === 'request' && variesByCookie(response),
      'a hit if the cookies are the same.',
    ],
    [
      isStaleOnServer && !hasLifetime && response.has('last-modified'),
      'guessing a lifetime from Last-Modified. On a server, that needs the option defaultTtl.',
    ],
    [
      isStaleOnServer && hasFailed && againstStale(facts) === '',
      'serving a stale response while the server is down.',
    ],
  ];
  return rules
    .filter(([applies]) => applies)
    .map(([, allowed]) => `Here Tidecache is stricter than RFC 9111, which allows ${allowed}`);
}

/** Whether the standard alone, which `CachePolicy` follows, lets a cache store the response. */
function mayStore({ pasted, trial, cache }: Facts, refusal: string): boolean {
  const { method } = pasted.request;
  const { status } = pasted.response;
  // A size is no rule, and RFC 6585 forbids storing a 429.
  if (method !== 'GET' || status === 429 || refusal.includes('maxBytes')) {
    return false;
  }
  const policy = new CachePolicy(
    { method, url: '/', headers: Object.fromEntries(trial.request) },
    { status, headers: Object.fromEntries(trial.response) },
    { shared: cache === 'shared' },
  );
  return policy.storable();
}
