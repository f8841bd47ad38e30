/** A real Next.js app, built and started, whose cache handler is ours. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { load, project } from './lib/apps.mjs';
import { run, write } from '../package/lib/project.mjs';

const { TTLCache } = await load('tidecache');
const { CacheNode, DistributedCache } = await load('tidecache/cluster');
const { nextCacheHandler } = await load('tidecache/next');

/** What the handler is asked goes to standard output, a line a call. */
const HANDLER = `
import { TTLCache } from 'tidecache';
import { DistributedCache } from 'tidecache/cluster';
import { nextCacheHandler } from 'tidecache/next';

const cache = process.env.CACHE_NODE
  ? new DistributedCache({ nodes: [process.env.CACHE_NODE], defaultTtl: '1h', timeout: '5s' })
  : new TTLCache({ defaultTtl: '1d', maxSize: 1_000 });

class CacheHandler extends nextCacheHandler(cache) {
  async get(key, context) {
    const entry = await super.get(key, context);
    console.log('handler', entry === null ? 'miss' : 'hit', key);
    return entry;
  }
}
export { CacheHandler as default };
`;
const APP = {
  'package.json': '{ "name": "app", "private": true, "type": "module" }',
  'next.config.mjs': `export default {
  cacheHandler: new URL('./handler.mjs', import.meta.url).pathname,
  cacheMaxMemorySize: 0,
};\n`,
  'handler.mjs': HANDLER,
  'app/layout.js': `export default ({ children }) => <html><body>{children}</body></html>;\n`,
  'app/page.js': `export const revalidate = 3600;
export default () => <p>made {Date.now()}</p>;\n`,
  'app/bytes/route.js': `export const revalidate = 3600;
export const GET = async () => new Response(new Uint8Array([0, 255, 128]));\n`,
  'app/tagged/route.js': `import { unstable_cache } from 'next/cache';
const made = unstable_cache(async () => Math.random(), ['made'], { tags: ['made'] });
export const dynamic = 'force-dynamic';
export const GET = async () => Response.json(await made());\n`,
  'app/expire/route.js': `import { revalidatePath, revalidateTag } from 'next/cache';
export const dynamic = 'force-dynamic';
export const GET = async () => {
  revalidateTag('made', { expire: 0 });
  revalidatePath('/');
  return Response.json('done');
};\n`,
};

const folder = path.join(project, 'next');
const next = path.join(project, 'node_modules/next/dist/bin/next');
const env = { NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: 'production' };
const LIMIT = { timeout: 60_000 };
const servers = [];
const node = new CacheNode();
/** The app on a `TTLCache`, and the same build on a `DistributedCache`. */
let local;
let shared;

/** Starts the app; resolves with its `url`, and what it has `said`. */
function start(more) {
  const words = [next, 'start', '--port', '0', '--hostname', '127.0.0.1'];
  const options = { cwd: folder, env: { ...process.env, ...env, ...more } };
  const server = spawn(process.execPath, words, options);
  servers.push(server);
  const app = { said: '' };
  return new Promise((resolve, reject) => {
    const read = (bytes) => {
      app.said += bytes;
      app.url = /http:\/\/127\.0\.0\.1:\d+/.exec(app.said)?.[0];
      if (app.url !== undefined && app.said.includes('Ready')) resolve(app);
    };
    server.stdout.on('data', read);
    server.stderr.on('data', read);
    server.on('exit', () => reject(new Error(app.said)));
  });
}

before(async () => {
  const { url } = await node.listen({ port: 0, host: '127.0.0.1' });
  await rm(folder, { recursive: true, force: true });
  await write(folder, APP);
  await run(process.execPath, [next, 'build'], { cwd: folder, env, timeoutMs: 300_000 });
  [local, shared] = await Promise.all([start({}), start({ CACHE_NODE: url })]);
});

after(async () => {
  for (const server of servers) server.removeAllListeners('exit').kill();
  await node[Symbol.asyncDispose]();
});

const text = async (at) => (await fetch(local.url + at)).text();
const madeAt = async () => Number(/made[^\d]*(\d+)/.exec(await text('/'))[1]);

test('a page is kept, and made anew when its path is revalidated', async () => {
  const first = await madeAt();
  const second = await madeAt();
  assert.equal(await madeAt(), second);
  assert.ok(second >= first);
  assert.match(local.said, /handler hit .*index/);
  await text('/expire');
  assert.ok((await madeAt()) > second);
});

test('a cached function is kept, and called again when its tag is revalidated', async () => {
  const value = await text('/tagged');
  assert.equal(await text('/tagged'), value);
  await text('/expire');
  const other = await text('/tagged');
  assert.notEqual(other, value);
  assert.equal(await text('/tagged'), other);
});

/** Resolves with the body of a response that comes from the `DistributedCache`. */
async function hit(at, headers = {}) {
  for (;;) {
    const response = await fetch(shared.url + at, { headers });
    const body = Buffer.from(await response.arrayBuffer());
    assert.equal(response.status, 200, shared.said);
    if (response.headers.get('x-nextjs-cache') === 'HIT') return body;
  }
}

test('a DistributedCache serves pages, navigations, prefetches and routes', LIMIT, async () => {
  const [, made] = /made[^\d]*(\d+)/.exec(await hit('/'));
  assert.ok((await hit('/', { rsc: '1' })).includes(made));
  const prefetch = { rsc: '1', 'next-router-prefetch': '1' };
  const tree = await hit('/', { ...prefetch, 'next-router-segment-prefetch': '/_tree' });
  assert.match(String(tree), /__PAGE__/);
  assert.deepEqual([...(await hit('/bytes'))], [0, 255, 128]);
});

test('bytes come back from a DistributedCache as the Buffers that Next stored', async (t) => {
  const { port1, port2 } = new MessageChannel();
  node.attach(port2);
  const cache = new DistributedCache({ nodes: [{ address: port1, id: 'a' }], timeout: '5s' });
  t.after(() => cache.close().finally(() => port1.close()));
  const handler = new (nextCacheHandler(cache))();
  const bytes = Buffer.from('bytes');
  for (const value of [
    { kind: 'APP_PAGE', html: '', rscData: bytes, segmentData: new Map([['/_tree', bytes]]) },
    { kind: 'APP_PAGE', html: '', rscData: undefined, segmentData: undefined },
    { kind: 'APP_ROUTE', body: bytes, status: 200 },
    { kind: 'IMAGE', buffer: bytes, extension: 'png' },
    { kind: 'FETCH', data: { body: 'text' } },
  ]) {
    await handler.set('kinds', value);
    assert.deepEqual((await handler.get('kinds')).value, value);
  }
});

test('a handler forgets what it is told to, and what is older than its tags', async () => {
  const Handler = nextCacheHandler(new TTLCache());
  const [one, other] = [new Handler({}), new Handler({})];
  assert.equal(await one.get('a'), null);
  const page = { kind: 'APP_PAGE', headers: { 'x-next-cache-tags': 'x,y' } };
  await one.set('a', page, { cacheControl: { revalidate: 60 } });
  await one.set('b', { kind: 'FETCH' }, { tags: ['z'] });
  const found = await other.get('a', { softTags: ['w'] });
  assert.equal(found.value, page);
  assert.deepEqual(found.cacheControl, { revalidate: 60 });
  await other.revalidateTag('y');
  assert.equal(await one.get('a'), null);
  assert.notEqual(await one.get('b'), null);
  await other.revalidateTag(['w', 'z']);
  assert.equal(await one.get('b'), null);
  await one.set('c', { kind: 'FETCH' });
  await one.set('c', null);
  assert.equal(await one.get('c'), null);
});
