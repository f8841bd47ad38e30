/**
 * The recipe of docs/distributed/edge-and-serverless.md that gives each request of a worker its own
 * client. The tests run its own text in workerd.
 */
import assert from 'node:assert/strict';
import { builtinModules } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';

import { build } from 'esbuild';
import { Redis } from 'ioredis';

import { postgresEngine } from '../../../pkg/postgres.js';
import { redisEngine } from '../../../pkg/redis.js';
import { unrunExamples } from '../../lib/manual/manual.mjs';
import { makeProject } from '../../lib/projects/project.mjs';
import { startMiniflare, textBindings } from '../../lib/servers/miniflare.mjs';
import { poolAt, Postgres, project as withPg } from '../../lib/servers/postgres.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { LeaseTimer } from '../../lib/time/leases.mjs';
import { deferred } from '../../lib/tools.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { newCache } from '../lib/caches.mjs';

const PLACE = 'distributed/edge-and-serverless.md#Connect to Redis or PostgreSQL';
const [{ code: recipe }] = await unrunExamples(PLACE);

/**
 * From this date on, workerd has all Node modules that the clients import. Wrangler has polyfills.
 */
const COMPATIBILITY_DATE = '2026-07-01';
const CROWD = 4;

/**
 * The worker's files. Its loader fetches the value from the test, and each request notifies the
 * test when its cache is closed.
 */
const FILES = {
  'tides.js': `
    import { env } from 'cloudflare:workers';
    export const loadTides = async () => (await env.TEST.fetch('http://test/load')).text();`,
  'main.js': `
    import recipe from './recipe.js';
    export default {
      fetch(request, env, context) {
        const report = () => env.TEST.fetch('http://test/closed');
        const waitUntil = (work) => context.waitUntil(work.then(report));
        return recipe.fetch(request, env, { waitUntil });
      },
    };`,
};

/** Returns `code` with each `[from, to]` replaced. It must contain each `from`. */
function edited(code, edits) {
  return edits.reduce((text, [from, to]) => {
    assert.ok(text.includes(from), `the recipe has no ${from}`);
    return text.replace(from, to);
  }, code);
}

/** Returns the worker as one module, in which CommonJS packages can require Node's modules. */
async function bundle(name, code) {
  const patient = edited(code, [
    ["timeout: '3s'", `timeout: ${LONG_TIMEOUT_MS}`],
    ["defaultTtl: '1m'", "defaultTtl: '1h'"],
  ]);
  const project = await makeProject(`worker-${name}`, { ...FILES, 'recipe.js': patient });
  const bare = builtinModules.filter((module) => !/[:/]/.test(module));
  const { outputFiles } = await build({
    alias: Object.fromEntries(bare.map((module) => [module, `node:${module}`])),
    banner: { js: "const require = process.getBuiltinModule('module').createRequire('/');" },
    bundle: true,
    conditions: ['workerd', 'worker', 'browser'],
    entryPoints: [path.join(project, 'main.js')],
    external: ['cloudflare:*', 'node:*', 'pg-native'],
    format: 'esm',
    logLevel: 'silent',
    mainFields: ['module', 'main'],
    nodePaths: [path.join(withPg, 'node_modules')],
    platform: 'neutral',
    write: false,
  });
  return outputFiles[0].text;
}

/** Starts a worker whose loader calls `worker.load`. `open` counts clients that are not closed. */
async function startWorker(name, code, bindings) {
  const worker = { open: 0, loads: 0, load: assert.fail };
  async function answer({ url }) {
    if (url.endsWith('/closed')) {
      worker.open--;
      return new Response();
    }
    worker.loads++;
    return new Response(await worker.load());
  }
  const miniflare = startMiniflare({
    compatibilityDate: COMPATIBILITY_DATE,
    compatibilityFlags: ['nodejs_compat'],
    env: { ...textBindings(bindings), TEST: { type: 'fetcher', handler: answer } },
    manifest: {
      mainModule: 'worker.js',
      modules: { 'worker.js': { type: 'esm', contents: await bundle(name, code) } },
    },
  });
  await miniflare.ready;
  async function ask() {
    worker.open++;
    const response = await miniflare.dispatchFetch('http://localhost/');
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text);
  }
  const askAtOnce = async () => new Set(await Promise.all(Array.from({ length: CROWD }, ask)));
  return Object.assign(worker, { ask, askAtOnce, stop: () => miniflare.dispose() });
}

const untilClosed = (worker) => until('all clients are closed', () => worker.open === 0);

async function checkMiss(worker) {
  const lease = new LeaseTimer();
  worker.load = () => {
    lease.countLoad();
    return 'ebb';
  };
  assert.deepEqual(await worker.askAtOnce(), new Set(['ebb']));
  await untilClosed(worker);
  lease.assertOneLoad();
}

async function checkHits(worker, value) {
  worker.loads = 0;
  assert.deepEqual(await worker.askAtOnce(), new Set([value]));
  await untilClosed(worker);
  assert.equal(worker.loads, 0);
}

/** The loader ends only when all stale hits are answered, and all other clients are closed. */
async function checkRefresh(worker, inNode) {
  assert.equal(await inNode.expire('tides'), true);
  const [lease, loaded] = [new LeaseTimer(), deferred()];
  worker.loads = 0;
  worker.load = () => {
    lease.countLoad();
    return loaded.promise;
  };
  const untilOnlyRefreshing = () => until('only refreshes run', () => worker.open <= worker.loads);
  try {
    assert.equal(await worker.ask(), 'ebb');
    await untilOnlyRefreshing();
    assert.equal(worker.loads, 1, 'a stale hit starts one refresh');
    assert.deepEqual(await worker.askAtOnce(), new Set(['ebb']));
    await untilOnlyRefreshing();
  } finally {
    loaded.resolve('flood');
  }
  await untilClosed(worker);
  lease.assertOneLoad();
  assert.equal(await inNode.get('tides'), 'flood', 'the refresh is stored');
}

/** Checks the worker together with a cache in Node that uses `engine`. */
async function check(worker, engine) {
  const inNode = newCache({ engine });
  try {
    await checkMiss(worker);
    await checkHits(worker, 'ebb');
    await checkRefresh(worker, inNode);
    await checkHits(worker, 'flood');
  } finally {
    await Promise.all([worker.stop(), inNode.close()]);
  }
}

test('on Redis, requests share a load, and store one refresh after their response', async (t) => {
  const servers = await RedisServers.start(PROGRAMS.redis);
  const url = `redis://127.0.0.1:${servers.port}`;
  const client = new Redis(url);
  t.after(() => {
    client.disconnect();
    return servers.stop();
  });
  await check(await startWorker('redis', recipe, { REDIS_URL: url }), redisEngine({ client }));
});

test('on PostgreSQL, the recipe does the same with a pool in place of the client', async (t) => {
  const postgres = await Postgres.start();
  const pool = poolAt(postgres.port).on('error', () => undefined);
  t.after(() => pool.end().finally(() => postgres.stop()));
  const code = edited(recipe, [
    ["Redis from 'ioredis'", "pg from 'pg'"],
    ["{ redisEngine } from 'tidecache/redis'", "{ postgresEngine } from 'tidecache/postgres'"],
    [
      'client = new Redis(env.REDIS_URL, { lazyConnect: true })',
      'pool = new pg.Pool({ connectionString: env.URL })',
    ],
    ['redisEngine({ client })', 'postgresEngine({ pool })'],
    ['cache.close()', 'cache.close().then(() => pool.end())'],
  ]);
  await check(await startWorker('postgres', code, { URL: postgres.url }), postgresEngine({ pool }));
});
