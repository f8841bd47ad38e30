/**
 * Static routing of a generated service worker in Chromium: which requests reach the worker, and
 * which storage it opens when it starts.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { checkAnswers, openSite, passedOn, statusesOf } from '../lib/browsers/generated-worker.mjs';
import { untilInPage } from '../lib/browsers/page-waits.mjs';
import { findUpdate } from '../lib/browsers/static-host.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';

const project = await makeProject('static-routes');
const browser = await startChromium();
after(() => browser.close());
const tab = await browser.newPage();

const routesFor = (match) => [{ match, strategy: 'CacheOnly' }];

for (const base of ['/', '/my+app/']) {
  test(`with base ${base}, only requests that the worker handles are routed to it`, async (t) => {
    assert.deepEqual(await checkAnswers(t, tab, project, base), []);
  });
}

test('routes that match by RegExp or by a wildcard host get their requests', async (t) => {
  for (const match of [/\/api\//, 'http://127.*/api/*']) {
    await openSite(t, tab, project, [], { routes: routesFor(match) });
    assert.deepEqual(await statusesOf(tab, ['/api/a']), [504]);
  }
});

test('a site works offline if its folders exceed the limit of static routing rules', async (t) => {
  const names = Array.from({ length: 64 }, (_, at) => `f${at}/a.txt`);
  const host = await openSite(t, tab, project, names, { hashed: 'f*/*' });
  host.isDown = true;
  assert.deepEqual(new Set(await statusesOf(tab, names)), new Set([200]));
  // With this many names, every GET goes to the worker, so a POST is used to test the network rule.
  await passedOn(tab);
  await statusesOf(tab, [['/api/a', { method: 'POST' }]]);
  assert.deepEqual(await passedOn(tab), []);
});

test('a web worker whose script comes from the network gets precached files', async (t) => {
  const host = await openSite(t, tab, project, ['a.txt']);
  const script = "fetch('/a.txt').then(({ headers }) => postMessage(headers.get('cache-status')))";
  await write(host.folder, { 'later/worker.js': script });
  const said = await tab.evaluate(
    () => new Promise((done) => (new Worker('/later/worker.js').onmessage = (e) => done(e.data))),
  );
  assert.match(said, /;hit/);
});

for (const register of [true, false]) {
  test(`a tab gets an update's files and routes ${register ? 'by' : 'without'} a reload`, async (t) => {
    const options = { autoUpdate: true, register };
    const host = await openSite(t, tab, project, [], options);
    await tab.evaluate((reloads) => {
      globalThis.isOld = true;
      navigator.serviceWorker.oncontrollerchange = () => (globalThis.isOld = reloads);
    }, register);
    host.isDown = true;
    await host.deploy(['new/a.txt'], { ...options, routes: routesFor('/data/*') });
    await findUpdate(tab);
    host.isDown = false;
    await tab.waitForFunction(() => !globalThis.isOld);
    host.isDown = true;
    assert.deepEqual(await statusesOf(tab, ['/new/a.txt', '/data/a', '/api/a']), [200, 504, 0]);
    assert.equal((await passedOn(tab)).length, register ? 0 : 1);
  });
}

test('appShell.except accepts a path with characters that URLs escape', async (t) => {
  const appShell = { url: '/index.html', except: ['/my häfen/*'] };
  const host = await openSite(t, tab, project, [], { appShell });
  assert.equal((await tab.goto(`${host.url}/my häfen/a`)).status(), 404);
});

test('a navigation opens the storage of a CacheFirst route, not a NetworkOnly one', async (t) => {
  const routes = ['NetworkOnly', 'CacheFirst'].map((strategy) => ({
    match: `/${strategy}/*`,
    strategy,
    cacheName: strategy,
  }));
  await openSite(t, tab, project, [], { routes });
  await untilInPage(tab, () => caches.has('tidecache/-/CacheFirst'));
  assert.equal(await tab.evaluate(() => caches.has('tidecache/-/NetworkOnly')), false);
});
