/** Where a cached `fetch` or app may differ from the bare one, and why. */
import { isFromCache, isHit, isLeftToCollector } from './plans.mjs';

const isNode = !globalThis.Bun && !globalThis.Deno;

/** Whether the cache reads the body, to store it or to wait for its first byte. */
function isReadByCache({ method, control, strategy, to, redirect }) {
  const getsRedirect = to !== '' && redirect === 'manual';
  const mayBeStored = method === 'GET' && (control !== 'no-store' || getsRedirect);
  return mayBeStored || strategy === 'timed';
}

/** Each rule gets the `name` of what differs, the `plan`, and the values `bare` and `cached`. */
const ACCEPTED = {
  'the cache says what it has done': ({ name }) => name === 'got cache-status',
  'a stored response has an age': ({ name, plan }) => isFromCache(plan) && name === 'got age',
  'a hit sends nothing': ({ name, plan, cached }) =>
    isHit(plan) && /^(sent|requests|isDispatched)/.test(name) && !cached,
  'a revalidation is conditional, and `fetch` then adds two more headers': ({ name, plan }) =>
    plan.history !== 'none' && /^sent 0 (if-none-match|cache-control|pragma)$/.test(name),
  'the headers of one connection are not stored': ({ name, plan, cached }) =>
    isFromCache(plan) && /^got (connection|keep-alive|transfer-encoding)$/.test(name) && !cached,
  'an app knows the length of a stored body': ({ name, plan, bare }) =>
    plan.kind === 'proxy' && isFromCache(plan) && name === 'got content-length' && !bare,
  "Node's server encodes a header as UTF-8 or Latin-1, by the type of the body": ({ name, plan }) =>
    plan.kind === 'proxy' && name === 'got x-latin',
  "one visitor's cookies are not stored": ({ name, plan, cached }) =>
    isFromCache(plan) && name === 'got set-cookie' && !cached,
  'a body that the cache reads has no BYOB reader': ({ name, plan, cached }) =>
    plan.read === 'byob' && isReadByCache(plan) && name === 'result' && /^TypeError/.test(cached),
  'with a timeout, a body that fails at its first byte rejects the call': ({ plan, ours }) =>
    plan.strategy === 'timed' && plan.reply === 'badGzip' && /^rejects/.test(ours.result),
  '`fetch` forgets the `referrer` of a `Request` if it gets options too': ({ name, plan }) =>
    plan.extra === 'referrer' && name.endsWith(' referer'),
  'Bun gives a blob no type if the body is a stream': ({ name, plan }) =>
    Boolean(globalThis.Bun) && plan.read === 'blob' && name === 'result',
  'Bun and Deno repeat a request whose reused connection is reset': ({ name, plan }) =>
    !isNode && plan.reply === 'reset' && /^(sent|requests)/.test(name),
};

/** Whether the connection has to be closed after the call, with the cache and without it. */
export function mustClose(plan) {
  // Only Node promises to close the connection of a dropped response. The cache cannot tell that a
  // body which it reads was dropped.
  return !isLeftToCollector(plan) || (isNode && !isReadByCache(plan));
}

/** Returns a line for each difference between two records of a plan that is not accepted. */
export function differences(plan, theirs, ours) {
  const found = Object.keys({ ...theirs, ...ours }).flatMap((name) => {
    const difference = { name, plan, bare: theirs[name], cached: ours[name], ours };
    const isSame = difference.bare === difference.cached;
    if (isSame || Object.values(ACCEPTED).some((accepts) => accepts(difference))) return [];
    return [`${name}: ${difference.bare} without the cache, ${difference.cached} with it`];
  });
  // Also check `Cache-Status`, because a cache that stores nothing would give equal responses too.
  const status = ours['got cache-status'];
  // An app revalidates nothing, so its 304 is passed on.
  const isConfirmed = plan.kind !== 'proxy' && /fwd=stale;fwd-status=304/.test(status);
  const saysFromCache = isConfirmed || /;hit/.test(status);
  if (ours.status !== undefined && isFromCache(plan) !== saysFromCache) {
    found.push(`Cache-Status is ${status}`);
  }
  if (theirs.result === 'hangs' || theirs.isClosed === false) found.push('the plan never ends');
  return found;
}
