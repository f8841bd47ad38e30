/**
 * The examples of docs/nodes/javascript-nodes.md and docs/nodes/browser-clients.md, each in the
 * runtime that it names.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import * as esbuild from 'esbuild';
import { Miniflare } from 'miniflare';
import * as vite from 'vite';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { untilInPage } from '../lib/browsers/page-waits.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { newCache, PATIENT } from '../lib/cluster/patient-caches.mjs';
import { unrunExamples } from '../lib/manual/manual.mjs';
import { reservePorts } from '../lib/ports.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';
import { BUN, DENO } from '../lib/projects/runtimes.mjs';
import { TODAY } from '../lib/projects/workerd.mjs';
import { Native } from '../lib/servers/native.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';

const token = 'a-token-for-the-guide';
process.env.CACHE_TOKEN = token;

const examples = [
  ...(await unrunExamples('nodes/javascript-nodes.md')),
  ...(await unrunExamples('nodes/browser-clients.md')),
];
const project = await makeProject('nodes-guide', {
  'index.html': '<body><script type="module" src="/main.js"></script></body>',
});
const site = await serve(path.join(project, 'dist'));
const browser = await startChromium();
after(() => Promise.all([browser.close(), site.close()]));

/** Returns the example that needs `what`, with timeouts that are long enough for a busy machine. */
function example(what) {
  return examples
    .find(({ reason }) => reason === `needs ${what}`)
    .code.replace('new CacheNode({', `$& maxTimeout: ${LONG_TIMEOUT_MS},`)
    .replace("timeout: '5s',", '')
    .replace('new DistributedCache({', `$& timeout: ${LONG_TIMEOUT_MS},`);
}

/** Builds `main`, and resolves when it has run in `page` and made `names` global. */
async function open(page, main, names) {
  await write(project, { 'main.js': `${main}Object.assign(globalThis, { ${names} });` });
  await vite.build({ configFile: false, logLevel: 'error', root: project });
  const failed = new Promise((_, reject) => page.on('pageerror', reject));
  const ran = page.goto(`${site.url}/index.html`).then(() => page.waitForFunction('self.cache'));
  await Promise.race([ran, failed]);
}

/** Writes by WebSocket and reads by HTTP. */
async function roundTrip(t, addresses) {
  const [writer, reader] = ['ws', 'http'].map((scheme) =>
    newCache({ nodes: addresses.map((address) => `${scheme}://${address}`), token }),
  );
  t.after(() => Promise.all([writer.close(), reader.close()]));
  await writer.set('tide', 'high');
  assert.equal(await reader.get('tide'), 'high');
}

test('three web worker nodes keep serving when one ends, and accept its replacement', async () => {
  await write(project, { 'node.js': example('a web worker') });
  const page = await browser.newPage();
  await open(page, example('a page'), 'cache, nodes');
  assert.equal((await page.textContent('body')).trim(), 'high');
  // This read rejects unless all three nodes answer.
  assert.equal(await page.evaluate("cache.has('other', { consistency: 'all' })"), false);
});

test('two tabs share the node of a shared worker, without a bundler', async (t) => {
  const unbundled = (what) =>
    example(what).replace(/^import .*/m, example('a page without a bundler'));
  await write(path.join(project, 'dist'), {
    'tabs.html': '<body><script type="module" src="/tabs.js"></script></body>',
    'tabs.js': unbundled('a page with a shared worker'),
    'shared-node.js': `${unbundled('a shared worker')}
      const channel = new BroadcastChannel('connections');
      channel.onmessage = () => channel.postMessage(node.getStats().connections);`,
    'vendor/cluster.js': await readFile(path.join(project, 'node_modules/tidecache/cluster.js')),
  });
  const context = await browser.newContext();
  t.after(() => context.close());
  const visit = async () => {
    const page = await context.newPage();
    await page.goto(`${site.url}/tabs.html`);
    return until('the page shows the value', async () => (await page.textContent('body')).trim());
  };
  const first = await visit();
  assert.match(first, /^[\da-f-]{36}$/);
  assert.equal(await visit(), first);
  const [staying, leaving] = context.pages();
  const countConnections = () =>
    new Promise((resolve) => {
      const channel = new BroadcastChannel('connections');
      channel.onmessage = ({ data }) => {
        channel.close();
        resolve(data);
      };
      channel.postMessage('count');
    });
  assert.equal(await staying.evaluate(countConnections), 2);
  await leaving.goto('about:blank');
  await until(
    'pagehide has closed a connection',
    async () => (await staying.evaluate(countConnections)) === 1,
  );
});

for (const [runtime, { program }, flags] of [
  ['Deno', DENO, ['--allow-net', '--allow-env', '--no-lock', '--node-modules-dir=manual']],
  ['Bun', BUN, []],
]) {
  test(`a server in ${runtime} serves both a cache node and its own app`, async (t) => {
    const [port] = await reservePorts(1);
    const code = example(runtime).replace('7070', `${port}, hostname: '127.0.0.1'`);
    await write(project, { 'server.mjs': code });
    const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1' };
    const child = spawn(program, ['run', ...flags, 'server.mjs'], { cwd: project, env });
    t.after(() => child.kill());
    const response = await until('the server listens', () => {
      assert.equal(child.exitCode, null);
      return fetch(`http://127.0.0.1:${port}/`).catch(() => undefined);
    });
    assert.equal(await response.text(), 'app');
    await roundTrip(t, [`127.0.0.1:${port}/cache/`]);
  });
}

test('three Durable Objects are a cluster', async (t) => {
  const { outputFiles } = await esbuild.build({
    bundle: true,
    conditions: ['workerd'],
    external: ['*.wasm'],
    format: 'esm',
    stdin: { contents: example('Durable Objects'), resolveDir: project },
    write: false,
  });
  const modules = { 'worker.js': { type: 'esm', contents: outputFiles[0].text } };
  for (const name of ['client.wasm', 'node.wasm']) {
    const contents = await readFile(path.join(project, 'node_modules/tidecache', name));
    modules[name] = { type: 'wasm', contents };
  }
  const config = {
    name: 'nodes',
    compatibilityDate: TODAY,
    manifest: { mainModule: 'worker.js', modules },
    env: {
      CACHE_TOKEN: { type: 'text', value: token },
      NODES: { type: 'durable-object', worker: 'nodes', exportName: 'Node' },
    },
    exports: { Node: { type: 'durable-object', storage: 'sqlite' } },
  };
  const miniflare = new Miniflare({ cf: false, enableDevRegistry: false, workers: [{ config }] });
  t.after(() => miniflare.dispose());
  const { host } = await miniflare.ready;
  await roundTrip(t, [`${host}/a`, `${host}/b`, `${host}/c`]);
});

test('a page of an allowed origin uses three nodes by WebSocket and by fetch', async (t) => {
  const ports = await reservePorts(3);
  const local = (what) => example(what).replaceAll(/707(\d)/g, (_, digit) => ports[digit - 1]);
  const nodes = local('three free ports').replace('http://localhost:5173', site.url);
  await write(project, { 'nodes.mjs': `${nodes}console.log('listening');` });
  const child = spawn(process.execPath, ['nodes.mjs'], { cwd: project });
  t.after(() => child.kill());
  await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
  assert.equal(child.exitCode, null);
  for (const scheme of ['ws', 'http']) {
    const page = await browser.newPage();
    await open(page, local('a page and its nodes').replaceAll('ws:', `${scheme}:`), 'cache');
    assert.equal((await page.textContent('body')).trim(), 'high');
    await page.close();
  }
});

/** Starts three native nodes. Resolves with them, their writer, and the guide's code for them. */
async function behindLogin(t) {
  process.env.PAGES_TOKEN = 'a-token-that-only-reads';
  const [a, b, c] = await reservePorts(3);
  const ports = { a, b, c };
  const local = (what) =>
    example(what).replace(
      's://${id}.cache.example',
      `://127.0.0.1:\${${JSON.stringify(ports)}[id]}`,
    );
  await write(project, {
    'node.toml': `[[tokens]]\nsecret = "${process.env.PAGES_TOKEN}"\naccess = "read"\n`,
    'server/package.json': '{ "type": "module" }',
    'server/login.js': "export const isSignedIn = (it) => it.headers.get('cookie') === 'user=ada';",
    'server/ticket.js': local('a native node').replace('2_000', LONG_TIMEOUT_MS),
  });
  const flags = [...PATIENT, '--origins', site.url, '--config', path.join(project, 'node.toml')];
  const natives = {};
  const start = async (id) => {
    const web = `127.0.0.1:${ports[id]}`;
    natives[id] = await Native.start({ flags, web, env: { TIDECACHE_TOKENS: token } });
    return { id, address: natives[id].ws };
  };
  const writer = newCache({ nodes: await Promise.all(Object.keys(ports).map(start)), token });
  t.after(() => Promise.all([writer.close(), ...Object.values(natives).map((one) => one.end())]));
  const { ticket } = await import(pathToFileURL(path.join(project, 'server/ticket.js')));
  return { natives, start, writer, ticket, main: local('a page with tickets') };
}

test('a page reads from three nodes by tickets while one restarts, and keeps near copies', async (t) => {
  const { natives, start, writer, ticket, main } = await behindLogin(t);
  const ask = (url, cookie) => ticket(new Request(url, { method: 'POST', headers: { cookie } }));
  assert.equal((await natives.a.fetch('/v1/kv/tide')).status, 401);
  assert.equal((await ask(`${site.url}/ticket?node=a`, '')).status, 401);
  assert.equal((await ask(`${site.url}/ticket?node=d`, 'user=ada')).status, 404);
  // A write resolves when two nodes have it. This one is on all three afterwards.
  const setTide = async (tide) => {
    await until('the writer has all nodes', () =>
      writer.connect().then(() => writer.nodes.every(({ state }) => state === 'up')),
    );
    await writer.set('tide', tide);
    assert.equal(await writer.get('tide', undefined, { consistency: 'all' }), tide);
  };
  await setTide('high');

  const page = await browser.newPage();
  await page.context().addCookies([{ name: 'user', value: 'ada', url: site.url }]);
  let tickets = 0;
  await page.route(/\/ticket\?/, async (route) => {
    tickets++;
    const response = await ask(route.request().url(), await route.request().headerValue('cookie'));
    await route.fulfill({ status: response.status, body: await response.text() });
  });
  await open(page, main, 'cache, readTide');
  assert.equal(tickets, 0, 'the script ends without the network');
  assert.equal(await page.evaluate("cache.get('tide')"), 'high', 'the first call connects');
  await untilInPage(page, () => globalThis.cache.nodes.every(({ state }) => state === 'up'));
  assert.equal(await page.evaluate('readTide().then(readTide)'), 'high');
  assert.equal(await page.evaluate('cache.getStats().nearHits'), 1);
  await setTide('low');
  await untilInPage(page, async () => (await globalThis.readTide()) === 'low');
  await assert.rejects(page.evaluate("cache.set('tide', 'mine')"), /rejects the token/);

  const readUntil = (states) =>
    until(`the nodes are ${states}`, async () => {
      assert.equal(await page.evaluate("cache.get('tide')"), 'low');
      return (await page.evaluate('cache.nodes.map(({ state }) => state).join()')) === states;
    });
  await Promise.all([readUntil('up,down,up'), natives.b.end()]);
  await Promise.all([readUntil('up,up,up'), start('b')]);
  // This read rejects unless all three nodes answer.
  assert.equal(await page.evaluate("cache.has('other', { consistency: 'all' })"), false);
  for (const native of Object.values(natives)) {
    assert.equal((await native.metrics(token)).wrong_logins_total, 0);
  }
  await page.close();
});
