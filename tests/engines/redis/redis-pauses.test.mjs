/** Loads on Redis in a process that pauses, as in a long garbage collection. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { redisEngine } from '../../../pkg/redis.js';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

test('getOrSet resolves or times out, wherever a pause exceeds its timeout', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  const { client, end } = LIBRARIES.ioredis.single(servers.port);
  const cache = newCache({ engine: redisEngine({ client }), timeout: ENDLESS_TIMEOUT_MS });
  t.after(() => cache.close().finally(end));
  t.after(() => servers.stop());
  const now = performance.now.bind(performance);
  let pausedMs = 0;
  let readingsLeft = Infinity;
  // Simulate the pause: the clock jumps ahead at the nth call of `performance.now()`.
  performance.now = () => {
    if (readingsLeft-- === 0) pausedMs += LONG_TIMEOUT_MS + 1;
    return now() + pausedMs;
  };
  t.after(() => delete performance.now);
  const options = { tags: ['drinks'], timeout: LONG_TIMEOUT_MS };
  await cache.getOrSet('tea', () => 499, options);
  for (let place = 0; place < 60; place++) {
    readingsLeft = place;
    const load = (signal) => cache.getOrSet(`tea:${place}`, () => 499, { ...options, signal });
    const ends = await Promise.allSettled([load(new AbortController().signal), load()]);
    for (const { value, reason } of ends) {
      const isLate = reason?.code === 'ERR_CACHE_LOAD_TIMEOUT';
      assert.ok(value === 499 || isLate, `${place}: ${reason}`);
    }
  }
});
