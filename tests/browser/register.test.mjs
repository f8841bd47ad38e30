/** `tidecache/register` in Chromium tabs, with a service worker that only reports its version. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { after, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { makeProject } from '../lib/projects/project.mjs';

const ENTRY = '/node_modules/tidecache/register.js';

/** `navigate` is dispatched inside of `location.reload()`, so no test waits to count reloads. */
const PAGE = `<!doctype html><link rel="icon" href="data:," /><script type="module">
import { register, watchUpdates } from '${ENTRY}';
navigation.addEventListener('navigate', () => sessionStorage.reloads++);
sessionStorage.reloads ??= 0;
globalThis.asked = [];
globalThis.ready = [];
const note = (by) => () => ready.push([by, navigator.serviceWorker.controller !== null]);
watchUpdates(undefined, { onOfflineReady: note('watchUpdates') });
globalThis.registration = await register('/sw.js', {
  onUpdate: (apply) => asked.push(apply),
  onOfflineReady: note('register'),
});
globalThis.version = VERSION;
</script>`;

const WORKER = `// VERSION
addEventListener('fetch', () => {});
addEventListener('message', (event) => event.data?.type === 'SKIP_WAITING' && skipWaiting());
`;
const CLAIM = "addEventListener('activate', (event) => event.waitUntil(clients.claim()));";

const project = await makeProject('register');
const browser = await startChromium();
after(() => browser.close());

const waitIn = (tab, condition, value) => tab.waitForFunction(condition, value, { polling: 20 });
const shows = (tab, version) => waitIn(tab, (wanted) => globalThis.version === wanted, version);
const isAsked = (tab, times) => waitIn(tab, (wanted) => globalThis.asked.length >= wanted, times);
const apply = (tab) => tab.evaluate(() => void setTimeout(globalThis.asked[0]));
const stateOf = (tab) =>
  tab.evaluate(() => ({ asked: globalThis.asked.length, reloads: Number(sessionStorage.reloads) }));
const isSettled = (tab) =>
  waitIn(tab, () => {
    const { active, installing, waiting } = globalThis.registration;
    return active?.state === 'activated' && installing === null && waiting === null;
  });

/** Serves version 1 to a new profile. `more` is added to the worker. */
async function startSite(t, more = '') {
  let version = 1;
  const texts = { '/index.html': PAGE, '/sw.js': WORKER + more };
  const site = await serve(project, (name) => ({ body: texts[name]?.replace('VERSION', version) }));
  const context = await browser.newContext();
  const errors = [];
  context.on('weberror', (error) => errors.push(error.error()));
  t.after(async () => {
    await context.close();
    await site.close();
    assert.deepEqual(errors, []);
  });
  return {
    async open() {
      const tab = await context.newPage();
      await tab.goto(`${site.url}/index.html`);
      await shows(tab, version);
      await waitIn(tab, () => globalThis.registration.active?.state === 'activated');
      return tab;
    },
    /** Deploys the next version. An update check in progress may still find the previous one. */
    async deploy(tab) {
      version += 1;
      await tab.evaluate(async () => {
        const { registration } = globalThis;
        let isFound = false;
        registration.addEventListener('updatefound', () => (isFound = true));
        while (!isFound) await registration.update();
      });
    },
  };
}

/** Asserts that each tab has reloaded once, shows `version`, and gets no further update prompt. */
async function assertReloadedOnce(tabs, version) {
  for (const tab of tabs) {
    await shows(tab, version);
    await isSettled(tab);
    assert.deepEqual(await stateOf(tab), { asked: 0, reloads: 1 });
  }
}

/** The tests that use tabs. They mostly wait for the browser, so they run concurrently. */
const rules = new Map();
const rule = (name, check) => rules.set(name, check);

rule(
  'the first version reloads nothing; a later one asks, and reloads each tab once',
  async (t) => {
    const site = await startSite(t, CLAIM);
    const first = await site.open();
    await waitIn(first, () => navigator.serviceWorker.controller !== null);
    assert.deepEqual(await stateOf(first), { asked: 0, reloads: 0 });
    const tabs = [first, await site.open()];
    await site.deploy(first);
    for (const tab of tabs) {
      await isAsked(tab, 1);
      assert.deepEqual(await stateOf(tab), { asked: 1, reloads: 0 });
    }
    await apply(tabs[1]);
    await assertReloadedOnce(tabs, 2);
  },
);

rule('a version that waits at page load is offered, and apply takes the newest', async (t) => {
  const site = await startSite(t, CLAIM);
  const first = await site.open();
  await site.deploy(first);
  await isAsked(first, 1);
  const late = await site.open();
  await isAsked(late, 1);
  await site.deploy(first);
  await isAsked(late, 2);
  await apply(late);
  await assertReloadedOnce([first, late], 3);
});

for (const [who, index] of Object.entries({ it: 0, 'another tab': 1 })) {
  rule(`an uncontrolled first-visit tab reloads if ${who} applies the update`, async (t) => {
    const site = await startSite(t);
    const tabs = [await site.open(), await site.open()];
    assert.equal(await tabs[0].evaluate(() => navigator.serviceWorker.controller), null);
    await site.deploy(tabs[1]);
    for (const tab of tabs) await isAsked(tab, 1);
    await apply(tabs[index]);
    await assertReloadedOnce(tabs, 2);
  });
}

rule('an immediately active update reloads an uncontrolled tab only on apply', async (t) => {
  const site = await startSite(t);
  const tab = await site.open();
  await site.deploy(tab);
  await isAsked(tab, 1);
  await isSettled(tab);
  assert.deepEqual(await stateOf(tab), { asked: 1, reloads: 0 });
  await apply(tab);
  await assertReloadedOnce([tab], 2);
});

rule(
  'a tab whose user has cancelled the reload stays, and reloads at the next apply',
  async (t) => {
    const site = await startSite(t, CLAIM);
    const tab = await site.open();
    await waitIn(tab, () => navigator.serviceWorker.controller !== null);
    await tab.evaluate(() => void (globalThis.onbeforeunload = (event) => event.preventDefault()));
    await tab.click('html');
    await site.deploy(tab);
    await isAsked(tab, 1);
    const [dialog] = await Promise.all([tab.waitForEvent('dialog'), apply(tab)]);
    await dialog.dismiss();
    await isSettled(tab);
    assert.deepEqual(await stateOf(tab), { asked: 1, reloads: 1 });
    await tab.evaluate(() => (globalThis.onbeforeunload = null));
    await apply(tab);
    await shows(tab, 2);
  },
);

rule('onOfflineReady is called once, when the first version controls the page', async (t) => {
  const site = await startSite(t, CLAIM);
  const tab = await site.open();
  const calls = () => tab.evaluate(() => globalThis.ready.sort());
  await waitIn(tab, () => globalThis.ready.length >= 2);
  await site.deploy(tab);
  await isAsked(tab, 1);
  assert.deepEqual(await calls(), [
    ['register', true],
    ['watchUpdates', true],
  ]);
  // A forced reload has no controller, and lets the waiting version take over.
  const session = await tab.context().newCDPSession(tab);
  for (const ignoreCache of [true, false]) {
    await Promise.all([tab.waitForEvent('load'), session.send('Page.reload', { ignoreCache })]);
    await shows(tab, 2);
    await isSettled(tab);
    assert.deepEqual(await calls(), []);
  }
});

rule('a worker that the browser refuses goes to onError', async (t) => {
  const tab = await (await startSite(t)).open();
  const outcome = await tab.evaluate(async (entry) => {
    const { register } = await import(entry);
    const errors = [];
    const options = { onError: ({ name }) => errors.push(name), scope: '/other/' };
    return [await register('/missing.js', options), errors];
  }, ENTRY);
  assert.deepEqual(outcome, [undefined, ['TypeError']]);
});

describe('in Chromium', { concurrency: true }, () => {
  for (const [name, check] of rules) test(name, check);
});

test('without service workers nothing happens and nothing is thrown', async (t) => {
  const { register, watchUpdates } = await import(pathToFileURL(path.join(project, ENTRY)));
  const sandboxed = {
    get serviceWorker() {
      throw new DOMException('the frame is sandboxed', 'SecurityError');
    },
  };
  t.after(() => delete globalThis.navigator);
  for (const value of [undefined, {}, sandboxed]) {
    Object.defineProperty(globalThis, 'navigator', { configurable: true, value });
    watchUpdates(assert.fail, { onOfflineReady: assert.fail });
    assert.equal(await register('/sw.js', { onError: assert.fail }), undefined);
  }
});

test('watchUpdates and register refuse a callback in the wrong place', async () => {
  const { register, watchUpdates } = await import(pathToFileURL(path.join(project, ENTRY)));
  const invalid = { code: 'ERR_CACHE_INVALID_ARGUMENT', message: /onOfflineReady/ };
  assert.throws(() => watchUpdates({ onOfflineReady() {} }), invalid);
  assert.throws(() => watchUpdates(undefined, { onNeedRefresh() {} }), invalid);
  assert.throws(() => watchUpdates(undefined, { onOfflineReady: true }), invalid);
  await assert.rejects(register('/sw.js', { onOfflineReady: true }), invalid);
});
