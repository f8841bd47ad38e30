/**
 * The time limits of IndexedDB, Cache Storage and files, which sometimes never answer.
 *
 * A single call fails after {@link CALL_MS}, so the rest of the cache has to handle only errors,
 * and long work such as opening a large folder still finishes. A request that can use the network
 * stops waiting earlier, after {@link STORAGE_WAIT_MS}.
 */

import { within } from '../../base/waiting.js';
import { isForbidden } from './response-store.js';

/** How long a request waits for the storage before it uses the network. */
export const STORAGE_WAIT_MS = 3_000;
/** How long one call of the storage may take. */
export const CALL_MS = 10_000;

/** Settles as `call` does. If that takes too long, calls `abandon` and rejects. */
export function inTime<T>(call: Promise<T>, abandon?: () => unknown): Promise<T> {
  return within(CALL_MS, call, () => {
    abandon?.();
    throw new DOMException(`the storage did not answer within ${CALL_MS} ms`, 'TimeoutError');
  });
}

type Methods = Record<string, ((...args: unknown[]) => Promise<object>) | undefined>;

/** Returns `api` with {@link inTime} around its methods, and those of what its `open` returns. */
export function timed<T extends object>(api: T): T {
  const get = (target: Methods, name: string) =>
    target[name] &&
    (async (...args: unknown[]) => {
      const call = target[name]!(...args);
      // A file that opens too late has no owner.
      const close = () => call.then((late) => (late as Methods).close?.()).catch(() => undefined);
      return name === 'open' ? timed(await inTime(call, close)) : inTime(call);
    });
  return new Proxy(api as Methods, { get }) as T;
}

/** Resolves with the names in Cache Storage; none if that is forbidden. */
export function cacheNames(): Promise<string[]> {
  const names = timed(caches).keys();
  return names.catch((error: unknown) => (isForbidden(error) ? [] : names));
}

/** Resolves with the stored response. If that is late, a good response of `ask` may come first. */
export async function storedOr(
  reading: Promise<Response | undefined>,
  ask: () => Promise<Response>,
): Promise<Response> {
  const stored = reading.catch(() => undefined);
  const found = await within(STORAGE_WAIT_MS, stored);
  if (found) {
    return found;
  }
  const answer = ask();
  const late = stored.then((response) => response ?? answer);
  const good = answer.then((response) => (response.status < 400 ? response : late));
  return Promise.race([late, good.catch(() => late)]);
}
