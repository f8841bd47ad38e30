/** Pages in Chromium connect directly to three real NATS servers, and share a bucket with Node. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { build } from 'esbuild';

import { startChromium } from '../../lib/browsers/browsers.mjs';
import { serve } from '../../lib/browsers/static-server.mjs';
import { load } from '../../lib/package.mjs';
import { inRoot, makeProject } from '../../lib/projects/project.mjs';
import { NatsServers } from '../../lib/servers/nats-servers.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const { natsEngine } = await load('tidecache/nats');

const STORE = Symbol.for('tidecache.engine');
const PAGE = '<!doctype html><meta charset="utf-8" /><link rel="icon" href="data:," />';
/** The page's script, which is bundled with the packed package and the NATS client. */
const SCRIPT = `
import { natsEngine } from 'tidecache/nats';
globalThis.open = (options) => {
  const store = natsEngine(options)[Symbol.for('tidecache.engine')];
  globalThis.told = [];
  Object.assign(globalThis, { store });
  return store.watch((key) => globalThis.told.push(key ?? null));
};
`;

let [servers, site, browser] = [];
before(async () => {
  const project = await makeProject('nats-chromium', { 'page.html': PAGE, 'page.mjs': SCRIPT });
  await build({
    bundle: true,
    entryPoints: [path.join(project, 'page.mjs')],
    format: 'iife',
    outfile: path.join(project, 'page.js'),
    nodePaths: [inRoot('node_modules')],
  });
  servers = await NatsServers.start({ count: 3 });
  site = await serve(project);
  browser = await startChromium();
});
after(async () => {
  await browser?.close();
  await site?.close();
  await servers?.stop();
});

/** Resolves with a page whose store is open and watches for changes. */
async function openPage(options) {
  const page = await browser.newPage();
  await page.goto(`${site.url}/page.html`);
  await page.addScriptTag({ url: '/page.js' });
  await page.evaluate(async (given) => {
    await globalThis.open(given);
  }, options);
  return page;
}

const put = (page, key, value) =>
  page.evaluate(
    ([key, value, ms]) => {
      const bytes = new TextEncoder().encode(value);
      return globalThis.store.put(
        key,
        bytes,
        { flags: 0, ttlMs: 3_600_000 },
        AbortSignal.timeout(ms),
      );
    },
    [key, value, LONG_TIMEOUT_MS],
  );
const read = (page, key) =>
  page.evaluate(
    async ([key, ms]) => {
      const held = await globalThis.store.read(key, AbortSignal.timeout(ms));
      return held && new TextDecoder().decode(held.value);
    },
    [key, LONG_TIMEOUT_MS],
  );

/** Retries a write, as applications do. It fails if a dying server never answers it. */
const putAfterDeath = (page, key, value) =>
  until(`${key} is written`, () => put(page, key, value).catch(() => false));

test('two pages and Node share a bucket, also after a server of a page has died', async (t) => {
  const client = { reconnectTimeWait: 100, reconnectJitter: 50 };
  const options = { bucket: 'pages', replicas: 3, client };
  const [one, two] = [
    await openPage({ ...options, servers: servers.urls }),
    await openPage({ ...options, servers: servers.urls }),
  ];
  const store = natsEngine({ ...options, servers: servers.urls })[STORE];
  t.after(() => store.close());

  await put(one, 'ключ', 'from a page');
  assert.equal(await read(two, 'ключ'), 'from a page');
  const held = await store.read('ключ', AbortSignal.timeout(LONG_TIMEOUT_MS));
  assert.equal(Buffer.from(held.value).toString(), 'from a page');
  await until('the change is told', () => two.evaluate(() => globalThis.told.length > 0));
  assert.deepEqual(await two.evaluate(() => globalThis.told), ['ключ']);

  const [{ id }] = await one.evaluate(() => globalThis.store.servers());
  const victim = servers.servers.find(({ name }) => name === id);
  await victim.stop('SIGKILL');
  await putAfterDeath(one, 'after', 'and after a death');
  assert.equal(await read(two, 'after'), 'and after a death');
  assert.equal(await read(one, 'ключ'), 'from a page');
  await until('changes are told again', async () => {
    await putAfterDeath(two, 'heard', 'v');
    return one.evaluate(() => globalThis.told.includes('heard'));
  });
  const told = await one.evaluate(() => globalThis.told);
  assert.ok(told.includes(null), 'a page that lost its connection is told that it did');
  await victim.start();
  await victim.ready();
  assert.equal(await read(two, 'after'), 'and after a death');
});
