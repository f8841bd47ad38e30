/** The rows of `upstashEngine`, kept as a list of Redis keys with their texts and expiry times. */
import { readFileSync, writeFileSync } from 'node:fs';

import { loadToday } from '../../../lib/releases/releases.mjs';
import { Upstash, upstashAt } from '../../../lib/servers/upstash.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { compareEngine, fillEngine } from './caches.mjs';
import { compareEnvelopes, fillEnvelopes } from './envelopes.mjs';
import { LONG } from './values.mjs';

/** Calls `work` with a cache on a new server, and with a plain client of that server. */
async function onUpstash(work) {
  const { DistributedCache } = await loadToday('cluster');
  const { upstashEngine } = await loadToday('engine');
  const upstash = await Upstash.start();
  const engine = upstashEngine({ client: upstashAt(upstash.port), prefix: 'compat:' });
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS });
  try {
    await work(cache, upstash.primary);
  } finally {
    await cache.close();
    await upstash.stop();
  }
}

/** Writes the rows to a file. */
export const fillUpstash = (file) =>
  onUpstash(async (cache, redis) => {
    await fillEngine(cache);
    await fillEnvelopes(cache, LONG);
    await cache.close();
    const rowOf = async (name) => [name, await redis.get(name), await redis.pexpiretime(name)];
    const names = await redis.keys('*@upstash:*');
    writeFileSync(file, JSON.stringify(await Promise.all(names.map(rowOf))));
  });

/** Verifies a file that {@link fillUpstash} has written. */
export const compareUpstash = (file) =>
  onUpstash(async (cache, redis) => {
    for (const [name, text, expiresAt] of JSON.parse(readFileSync(file, 'utf8'))) {
      await redis.set(name, text, ...(expiresAt < 0 ? [] : ['PXAT', expiresAt]));
    }
    await compareEngine(cache);
    await compareEnvelopes(cache);
  });
