/**
 * A request keeps its OpenTelemetry context when a cache call sets a timer outside that context.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { lastJson, run, write } from '../lib/projects/project.mjs';
import { project } from './lib/apps.mjs';

/**
 * Resolves with the cache calls that lose the trace context. Its source runs in another process.
 */
async function lostAfter(library, name) {
  const { context, createContextKey, ROOT_CONTEXT } = await import('@opentelemetry/api');
  const { [name]: Manager } = await import(library);
  const { TTLCache } = await import('tidecache');
  const { CacheNode, DistributedCache } = await import('tidecache/cluster');
  context.disable();
  context.setGlobalContextManager(new Manager().enable());
  const [node, { port1, port2 }] = [new CacheNode({ id: 'a' }), new MessageChannel()];
  node.attach(port2);
  const local = new TTLCache({ staleWhileRevalidate: '1h' });
  // A node that has just started may not answer reads yet. The calls set their timers either way.
  const nodes = [{ id: 'a', address: port1 }];
  const shared = new DistributedCache({ nodes, whenUnavailable: 'load' });
  shared.on('error', () => undefined);
  const calls = {
    'the first write': () => local.set('a', 1, '1d'),
    'a write with a shorter TTL': () => local.set('b', 1, '1m'),
    'a hit': () => local.get('a'),
    expire: () => local.expire('a'),
    'a stale hit': () => local.getOrSet('a', async () => 2, { timeout: '1h' }),
    'a read of a cluster': () => shared.get('a'),
    'a load in a cluster': () => shared.getOrSet('a', async () => 1),
  };
  const [trace, lost] = [createContextKey('trace'), []];
  for (const [about, call] of Object.entries(calls)) {
    await context.with(ROOT_CONTEXT.setValue(trace, about), async () => {
      await call();
      await new Promise((resolve) => setImmediate(resolve));
      if (context.active().getValue(trace) !== about) lost.push(about);
    });
  }
  for (const part of [shared, node]) await part[Symbol.asyncDispose]();
  port1.close();
  return lost;
}

// Only version 2 has `AsyncHooksContextManager`, for which src/ts/base/platform.ts has code.
await write(project, {
  'traces.mjs': `const lostAfter = ${lostAfter};
    const older = await lostAfter('context-async-hooks2', 'AsyncHooksContextManager');
    const library = '@opentelemetry/context-async-hooks';
    const newer = await lostAfter(library, 'AsyncLocalStorageContextManager');
    console.log(JSON.stringify([older, newer]));`,
});

test("no call loses its trace under OpenTelemetry's context managers", async () => {
  const printed = await run(process.execPath, ['traces.mjs'], { cwd: project });
  assert.deepEqual(lastJson(printed), [[], []]);
});
