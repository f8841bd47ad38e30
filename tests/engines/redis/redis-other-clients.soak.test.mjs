/**
 * Checks the advice of docs/distributed/redis.md for clients that `redisEngine` does not accept.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { after, test } from 'node:test';
import { promisify } from 'node:util';

import { Redis as Upstash } from '@upstash/redis';

import { TTLCache } from '../../../pkg/index.js';
import { redisEngine } from '../../../pkg/redis.js';
import { inRoot } from '../../lib/projects/project.mjs';
import { BUN } from '../../lib/projects/runtimes.mjs';
import { requireApp } from '../../lib/servers/postgres.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const host = '127.0.0.1';
const REJECTED = { name: 'TypeError', message: /pass the result of createClient/ };

const servers = await RedisServers.start(PROGRAMS.valkey);
after(() => servers.stop());
const { port } = servers;

/** Uses `getOrSet`, a namespace and a tag. Its text also runs in Bun. */
async function use(cache) {
  const users = cache.namespace('users', { ttl: '5m' });
  const load = (name) => users.getOrSet('7', async () => name, { tags: ['people'] });
  const names = [await load('Ada'), await load('Grace')];
  await cache.invalidateTags('people');
  names.push(await load('Alan'));
  await cache.close();
  return names.join();
}
const NAMES = 'Ada,Ada,Alan';

test('GLIDE is rejected, and works alongside a client for the cache', async (t) => {
  const glide = await requireApp('@valkey/valkey-glide').GlideClient.createClient({
    addresses: [{ host, port }],
    requestTimeout: LONG_TIMEOUT_MS,
    advancedConfiguration: { connectionTimeout: LONG_TIMEOUT_MS },
  });
  t.after(() => glide.close());
  assert.throws(() => redisEngine({ client: glide }), REJECTED);
  await glide.set('own', 'kept');
  for (const name of ['node-redis', 'iovalkey']) {
    const { client, end } = LIBRARIES[name].single(port);
    t.after(end);
    assert.equal(await use(newCache({ engine: redisEngine({ client, prefix: name }) })), NAMES);
  }
  assert.equal(await glide.get('own'), 'kept');
});

test("in Bun, Bun's client is rejected, and node-redis and ioredis work", async () => {
  const code = `
    import { RedisClient } from 'bun';
    import { Redis } from 'ioredis';
    import { createClient } from 'redis';
    import { DistributedCache } from './pkg/cluster.js';
    import { redisEngine } from './pkg/redis.js';
    ${use}
    const url = 'redis://${host}:${port}';
    for (const [at, client] of [await createClient({ url }).connect(), new Redis(url)].entries()) {
      const engine = redisEngine({ client, prefix: 'bun' + at + ':' });
      console.log(await use(new DistributedCache({ engine, timeout: ${LONG_TIMEOUT_MS} })));
      await client.quit();
    }
    try {
      redisEngine({ client: new RedisClient(url) });
    } catch (error) {
      console.log(error.name);
    }`;
  const { stdout } = await promisify(execFile)(BUN.program, ['--eval', code], { cwd: inRoot() });
  assert.deepEqual(stdout.trim().split('\n'), [NAMES, NAMES, 'TypeError']);
});

test("Upstash's client is rejected, and the error names its engine", () => {
  const client = new Upstash({ url: `http://${host}:${port}`, token: 'x', enableTelemetry: false });
  assert.throws(() => redisEngine({ client }), { ...REJECTED, message: /upstashEngine/ });
});

test('ioredis-mock is rejected, and a TTLCache takes the same calls', async () => {
  const Mock = requireApp('ioredis-mock');
  assert.throws(() => redisEngine({ client: new Mock() }), REJECTED);
  assert.equal(await use(new TTLCache()), NAMES);
});
