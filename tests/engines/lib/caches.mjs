/** Caches whose calls do not time out, however busy the machine is. */
import assert from 'node:assert/strict';

import { CacheConnectionError, DistributedCache } from '../../../pkg/cluster.js';
import { redisNode } from '../../../pkg/redis-node.js';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

export { connected } from '../../lib/cluster/connected.mjs';

/** Returns a cache; the caller closes it. */
export function newCache(options) {
  return new DistributedCache({ timeout: LONG_TIMEOUT_MS, ...options });
}

/** Returns a `redisNode` that allows the long timeout of {@link newCache}. */
export function newRedisNode(options) {
  return redisNode({ maxTimeout: LONG_TIMEOUT_MS, ...options });
}

/**
 * Resolves after four round trips of each of `caches`, which is enough to request a key and its
 * lease. A loader awaits this, so that it is still running when the others want its key.
 */
export async function letOthersAsk(caches, key) {
  for (let trip = 0; trip < 4; trip++) await Promise.all(caches.map((cache) => cache.has(key)));
}

/** Asserts that every kind of call rejects with a `CacheConnectionError`. */
export async function assertUnreachable(cache) {
  for (const call of [
    () => cache.get('k'),
    () => cache.set('k', 1),
    () => cache.delete('k'),
    () => cache.clear(),
    () => cache.getOrSet('k', () => 1),
    () => cache.connect(),
  ]) {
    const error = await call().then(assert.fail, (caught) => caught);
    assert.ok(error instanceof CacheConnectionError, String(error));
    assert.equal(error.code, 'ERR_CACHE_CONNECTION');
  }
}

/** Resolves when a read's error has this text. A call to a dead node lasts its timeout. */
export function untilReadsFail(cache, text) {
  const read = () => cache.get('k', undefined, { timeout: 100 });
  return until(`an error has "${text}"`, () =>
    read().then(assert.fail, ({ message }) => message.includes(text)),
  );
}
