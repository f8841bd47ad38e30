/** The driver of examples/durable-object, in workerd. */
import assert from 'node:assert/strict';
import { cp, readFile } from 'node:fs/promises';
import path from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { startWorkers } from '../../../examples/durable-object/workers.mjs';
import { inRoot, makeProject, write } from '../../lib/projects/project.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

/** The example's worker, and routes that check its driver and use a cache in other ways. */
const WORKER = `
import { env } from 'cloudflare:workers';
import { DistributedCache } from 'tidecache/cluster/lite';
import { checkDriver, customEngine } from 'tidecache/engine';
import { CacheRows as ExampleRows, durableObjectDriver } from './storage.mjs';
import example from './worker.mjs';
// A lease is the first two seconds of a row that lives an hour. A stall must not end it.
export class CacheRows extends ExampleRows {
  set(key, value, write) {
    const isLease = write.ttl === 3_600_000 && this.ctx.id.equals(env.CACHE.idFromName('shop'));
    return super.set(key, value, { ...write, ttl: write.ttl + (isLease ? ${LONG_TIMEOUT_MS} : 0) });
  }
}
const engine = customEngine(durableObjectDriver(env.CACHE, 'plain'));
const cache = new DistributedCache({ engine, timeout: ${LONG_TIMEOUT_MS} });
export default {
  async fetch(request) {
    const [, route, key] = new URL(request.url).pathname.split('/');
    if (route === 'check') {
      return Response.json(await checkDriver(() => durableObjectDriver(env.CACHE, 'checked')));
    }
    if (route === 'own') {
      const before = await cache.get(key, 'none');
      await cache.set(key, key);
      return Response.json([before, await cache.get(key), await cache.delete(key)]);
    }
    return example.fetch(request);
  },
};`;

const project = await makeProject('durable-object', { 'test-worker.mjs': WORKER });
await cp(inRoot('examples/durable-object'), project, { recursive: true });
const example = await readFile(path.join(project, 'worker.mjs'), 'utf8');
await write(project, { 'worker.mjs': example.replace("'5s'", LONG_TIMEOUT_MS) });
const workers = await startWorkers(pathToFileURL(path.join(project, 'test-worker.mjs')));
after(() => workers.close());

async function get(isolate, where) {
  const response = await workers.fetch(isolate, where);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return JSON.parse(text);
}

const concurrently = (count, work) =>
  Promise.all(Array.from({ length: count }, (_, at) => work(at)));

test('checkDriver accepts the driver for a Durable Object', async () => {
  const { passed, skipped } = await get(0, '/check');
  assert.ok(passed.length >= 9, passed.join());
  // One check is skipped, because a Durable Object stub cannot be disconnected.
  assert.equal(skipped.length, 1);
});

test('concurrent requests of two isolates each see their own writes', async () => {
  const answers = await concurrently(24, (at) => get(at % 2, `/own/key${at}`));
  assert.deepEqual(answers, await concurrently(24, (at) => ['none', `key${at}`, true]));
});

test('two isolates share one load, until one of them invalidates its tag', async () => {
  const queries = async () =>
    new Set(await concurrently(12, async (at) => (await get(at % 2, '/tea')).query));
  const first = await queries();
  assert.equal(first.size, 1);
  assert.deepEqual(await queries(), first);
  await workers.fetch(1, '/tea', { method: 'POST' });
  const second = await queries();
  assert.equal(second.size, 1);
  assert.notDeepEqual(second, first);
});
