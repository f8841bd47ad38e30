/** Hono behind our caches in workerd, which cancels a request's work when it ends. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { write } from '../../lib/projects/project.mjs';
import { manifestOf, startMiniflare } from '../../lib/servers/miniflare.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { project } from '../lib/apps.mjs';

/**
 * A worker whose `/page` and `/stream` handlers wait for one `/release` before they respond.
 * `/stream` waits for another before its body. They poll with timers of their own request, so they
 * never resume if workerd cancels that request.
 */
const WORKER = `
import { Hono } from 'hono';
import { TTLCache } from 'tidecache';
import { responseCache, routeCache } from 'tidecache/hono';
import { CacheFirst, createCache, StaleWhileRevalidate } from 'tidecache/http';

const state = { calls: 0, steps: 0, stored: 0, waits: 0, downloads: 0, cancels: 0, warnings: [] };
const on = ({ type }) => void (type === 'stored' && state.stored++);
const step = async (isOver = () => false) => {
  while (state.steps === 0 && !isOver()) await scheduler.wait(5);
  if (!isOver()) state.steps--;
};
const app = new Hono();
app.get('/state', (context) => context.json(state));
app.get('/release', (context) => context.json(state.steps++));

// The header x-wait overrides the ten seconds for which a request waits for another.
let waitMs;
const setRealTimeout = setTimeout;
globalThis.setTimeout = (callback, ms) => {
  if (waitMs === undefined || ms <= 5_000 || ms > 10_000) return setRealTimeout(callback, ms);
  state.waits++;
  return setRealTimeout(callback, Number(waitMs));
};
console.warn = (message) => state.warnings.push(message);
app.use((context, next) => {
  waitMs = context.req.header('x-wait');
  return next();
});
const options = { ttl: '1h', ignoreHeaders: ['x-name', 'x-wait'] };
app.get('/route/:id', routeCache(new TTLCache(), options), async (context) => {
  const name = context.req.header('x-name');
  state.calls++;
  if (name === 'slow') await step();
  return context.text(name, name === 'failing' ? 503 : 200);
});

const proxy = createCache({ shared: true, on });
app.get('/latest', (context) => context.redirect('/download'));
app.get('/download', (context) => context.json(++state.downloads));
app.get('/proxy', ({ req, executionCtx }) => {
  const network = () => fetch(new URL('/latest', req.url));
  return proxy.fetch(network, new CacheFirst())(req.raw, undefined, executionCtx);
});
app.get('/refreshed', async ({ req, executionCtx }) => {
  const network = ({ signal }) => fetch(new URL('/download', req.url), { signal });
  const caller = new AbortController();
  const get = proxy.fetch(network, new StaleWhileRevalidate());
  const text = await (await get(req.raw, { signal: caller.signal }, executionCtx)).text();
  caller.abort();
  return new Response(text);
});

app.use(async (context, next) => {
  await next();
  context.header('x-outer', 'yes');
});
app.use(responseCache(app, createCache({ shared: true, storage: 'memory', on })));
app.get('/page', async (context) => {
  const text = 'call ' + ++state.calls;
  await step();
  return context.text(text, 200, { 'cache-control': context.req.query('control') });
});
app.get('/stream', async (context) => {
  const text = new TextEncoder().encode('call ' + ++state.calls);
  await step();
  let isCancelled = false;
  const start = async (controller) => {
    await step(() => isCancelled);
    if (isCancelled) return;
    controller.enqueue(text);
    controller.close();
  };
  const cancel = () => {
    isCancelled = true;
    state.cancels++;
  };
  const headers = { 'cache-control': context.req.query('control') };
  return new Response(new ReadableStream({ start, cancel }), { headers });
});
export default app;
`;

await write(project, { 'hono-workerd/app.js': WORKER });
const scriptPath = path.join(project, 'hono-workerd/bundled/app.js');
await build({
  bundle: true,
  conditions: ['workerd', 'worker', 'browser'],
  entryPoints: [path.join(project, 'hono-workerd/app.js')],
  format: 'esm',
  loader: { '.wasm': 'copy' },
  outfile: scriptPath,
});
const miniflare = startMiniflare(
  { manifest: manifestOf(scriptPath) },
  { unsafeDirectSockets: [{ host: '127.0.0.1' }] },
);
after(() => miniflare.dispose());
const base = await miniflare.unsafeGetDirectURL();

const read = async (target, headers) => (await fetch(new URL(target, base), { headers })).text();
const state = async () => JSON.parse(await read('/state'));

/** Resolves when the worker's counter `name` has reached `count`. */
function reached(name, count) {
  return until(`${name} is ${count}`, async () => (await state())[name] >= count);
}

/** Lets a handler take its next step. */
const release = () => read('/release');

test('others get a stale response while one request refreshes it, even if its client leaves', async () => {
  const page = '/page?control=max-age=0,stale-while-revalidate=600';
  const { calls, stored } = await state();
  await release();
  assert.equal(await read(page), `call ${calls + 1}`);
  await reached('stored', stored + 1);
  const leaving = new AbortController();
  const refresh = fetch(new URL(page, base), { signal: leaving.signal });
  await reached('calls', calls + 2);
  leaving.abort();
  await assert.rejects(refresh, { name: 'AbortError' });
  assert.equal(await read(page), `call ${calls + 1}`);
  await release();
  await reached('stored', stored + 2);
});

/** Requests `page`, and leaves when the handler has begun its next call after `calls`. */
async function askAndLeave(page, calls) {
  const leaving = new AbortController();
  const first = fetch(new URL(page, base), { signal: leaving.signal });
  await reached('calls', calls + 1);
  leaving.abort();
  await assert.rejects(first, { name: 'AbortError' });
}

test('a request gets the response of another whose client has left', async () => {
  const page = '/page?control=max-age=600';
  const { calls } = await state();
  await askAndLeave(page, calls);
  const second = read(page);
  await release();
  assert.equal(await second, `call ${calls + 1}`);
});

test('a stream is stored if its client stays', async () => {
  const page = '/stream?control=max-age=600';
  const { calls, stored } = await state();
  const first = read(page);
  await reached('calls', calls + 1);
  await release();
  await release();
  await reached('stored', stored + 1);
  assert.deepEqual([await first, await read(page)], [`call ${calls + 1}`, `call ${calls + 1}`]);
});

// workerd cancels the body of a response whose client has left.
test('a stream ends when its client has left, and the next request runs the handler', async () => {
  const page = '/stream?control=max-age=601';
  const { calls, cancels, stored } = await state();
  await askAndLeave(page, calls);
  const second = read(page);
  await release();
  await reached('cancels', cancels + 1);
  await reached('calls', calls + 2);
  await release();
  await release();
  assert.equal(await second, `call ${calls + 2}`);
  await reached('stored', stored + 1);
  assert.equal(await read(page), `call ${calls + 2}`);
});

test('a proxy downloads a URL that redirects once', async () => {
  assert.deepEqual([await read('/proxy'), await read('/proxy')], ['1', '1']);
});

/** Starts a slow handler behind `routeCache`, and a request that waits for it. */
async function startSlow(target) {
  const { calls, waits } = await state();
  const send = (name, ms = ENDLESS_TIMEOUT_MS) => read(target, { 'x-name': name, 'x-wait': ms });
  const slow = send('slow');
  await reached('calls', calls + 1);
  const patient = send('patient');
  await reached('waits', waits + 1);
  return { send, slow, patient };
}

test('routeCache: waits for a stuck load end after a faster request has ended', async () => {
  const { send, slow, patient } = await startSlow('/route/1');
  assert.equal(await send('quick', 1), 'quick');
  assert.deepEqual([await patient, await send('later')], ['patient', 'later']);
  await release();
  assert.deepEqual([await slow, await send('last')], ['slow', 'slow']);
});

test('routeCache: timed-out waits cause a warning, and end no other wait', async () => {
  const { send, slow, patient } = await startSlow('/route/2');
  for (let count = 0; count < 10; count++) await send('failing', 1);
  await release();
  assert.deepEqual([await slow, await patient], ['slow', 'slow']);
  assert.match((await state()).warnings.join(), /routes.md#protect-the-origin/);
});

test('StaleWhileRevalidate refreshes although its served caller aborts', async () => {
  const { stored, downloads } = await state();
  const texts = [];
  for (let visit = 1; visit <= 3; visit++) {
    texts.push(Number(await read('/refreshed')) - downloads);
    await reached('stored', stored + visit);
  }
  assert.deepEqual(texts, [1, 1, 2]);
});
