/** The examples of the adapters and of `responseCache` that need a framework. */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { exampleModules } from '../lib/manual/manual.mjs';
import { write } from '../lib/projects/project.mjs';
import { PROGRAMS, RedisServers } from '../lib/servers/redis-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';
import { project } from './lib/apps.mjs';

/** For each requirement of an example, code that returns the `Cache-Status` of its app's page. */
const ASK = {
  'needs unstorage': undefined,
  'needs a Nitro app': undefined,
  'needs a Redis client': undefined,
  'needs hono': `async () => {
    const response = await app.request('/');
    await response.text();
    return response.headers.get('cache-status');
  }`,
  'needs fastify': `async () => (await app.inject('/')).headers['cache-status']`,
};

const examples = [
  ...(await exampleModules('adapters/keyv-unstorage-apollo.md')),
  ...(await exampleModules('http/response-middleware.md')),
];
const onRedis = examples.find(({ reason }) => reason === 'needs a Redis client');
const inNitro = examples.find(({ reason }) => reason === 'needs a Nitro app');

test('each example in the manual that needs a framework has a test', () => {
  assert.deepEqual(
    examples.map(({ reason }) => reason),
    Object.keys(ASK),
  );
});

test('the Keyv of the example on Redis takes a long key, and clears it', async (t) => {
  const server = await RedisServers.start(PROGRAMS.redis);
  t.after(() => server.stop());
  const code = `import Redis from 'ioredis';
    export const client = new Redis(${server.port}, '127.0.0.1');
    ${onRedis.code.replace('new DistributedCache({', `$& timeout: ${LONG_TIMEOUT_MS},`)}
    export { keyv };`;
  await write(project, { 'manual-redis.mjs': code });
  const { client, keyv } = await import(pathToFileURL(path.join(project, 'manual-redis.mjs')).href);
  t.after(() => client.disconnect());
  const key = 'k'.repeat(2000);
  await keyv.set(key, 1);
  assert.equal(await keyv.get(key), 1);
  await keyv.clear();
  assert.equal(await keyv.get(key), undefined);
});

test('the plugin for Nitro mounts the cache immediately, also in place of a folder', async () => {
  const code = `import { TTLCache } from 'tidecache';
    import { createStorage } from 'unstorage';
    import memory from 'unstorage/drivers/memory';
    const defineNitroPlugin = (plugin) => plugin;
    const useStorage = () => app;
    export const cache = new TTLCache();
    let app;
    export function start(plugin, isDevelopment) {
      app = createStorage();
      if (isDevelopment) app.mount('cache', memory());
      plugin();
      return app;
    }
    ${inNitro.code.replace("import { cache } from '../cache.js';", '')}`;
  await write(project, { 'manual-nitro.mjs': code });
  const app = await import(pathToFileURL(path.join(project, 'manual-nitro.mjs')).href);
  for (const isDevelopment of [false, true]) {
    await app.start(app.default, isDevelopment).setItem('cache:page', 'tides');
    assert.equal((await app.cache.namespace('nitro').items()).length, 1);
    await app.cache.clear();
  }
});

for (const { reason, code } of examples.filter((one) => one !== onRedis && one !== inNitro)) {
  test(`the example that ${reason} does what it says`, async () => {
    const file = `manual-${reason.replaceAll(' ', '-')}.mjs`;
    await write(project, { [file]: `${code}\nexport const ask = ${ASK[reason]};\n` });
    const { ask } = await import(pathToFileURL(path.join(project, file)).href);
    if (ask === undefined) return;
    assert.match(await ask(), /fwd=uri-miss/);
    await until('the page is a hit', async () => (await ask()).startsWith('tidecache;hit'));
  });
}
