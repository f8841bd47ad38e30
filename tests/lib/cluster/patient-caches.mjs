/** Clients whose calls do not time out, however busy the machine is. */
import { load } from '../package.mjs';
import { LONG_TIMEOUT_MS, until } from '../wait.mjs';

const { DistributedCache } = await load('tidecache/cluster');

/** The flags with which a node allows the long timeout of {@link newCache}. */
export const PATIENT = ['--max-timeout', `${LONG_TIMEOUT_MS}ms`];

/** Returns a client; the caller closes it. */
export function newCache(options) {
  return new DistributedCache({ timeout: LONG_TIMEOUT_MS, ...options });
}

/**
 * Resolves when a read fails with a message like `expected`. Use it for faults that a client
 * retries until its timeout. The timeout is short, so a read may also time out before its first
 * attempt, and is then repeated.
 */
export async function untilReadFails(options, expected, before = () => undefined) {
  const cache = newCache({ ...options, timeout: 100 });
  try {
    return await until(`a read fails with ${expected}`, async () => {
      await before();
      const error = await cache.get('k').catch((caught) => caught);
      return expected.test(error?.message) && error;
    });
  } finally {
    await cache.close();
  }
}
