/** A generated worker asks the host whether a URL is the app, and keeps its own version whole. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';

import { makeProject, write } from '../lib/projects/project.mjs';
import { loadPrevious } from '../lib/releases/releases.mjs';
import { until } from '../lib/wait.mjs';
import { testForeignLinks } from './lib/foreign-links.mjs';
import { BROWSERS, buildSite, startSessionHost, Tab } from './lib/session-site.mjs';

const project = await makeProject('worker-host');
const plugin = await buildSite(project, 'plugin');
const command = await buildSite(project, 'command');
const buildFirst = (more) => buildSite(project, 'plugin', { ...more, versions: ['v1'] });
const explicit = await buildFirst({ options: { appShell: '/index.html' } });
const released = await buildFirst({ library: await loadPrevious('vite') });
const offline = await buildFirst({ options: { appShell: false, offlinePage: '/index.html' } });
const routes = ['/admin', '/notes/*'].map((match) => ({ match, strategy: 'NetworkFirst' }));
const routed = await buildFirst({ options: { routes } });
await write(project, {
  'custom.js': `import { createCache, NetworkFirst } from 'tidecache/http/lite';
    const cache = createCache({ name: 'app' });
    cache.precache(self.__WB_MANIFEST);
    cache.listen({ fallback: new NetworkFirst() });`,
});
const custom = await buildFirst({ options: { source: '../custom.js' } });

const answer = (response, status, title) =>
  response.writeHead(status, { 'content-type': 'text/html' }).end(`<title>${title}</title>`);

/** Returns a function that starts a host with some files, and visits it. */
const visitor =
  (browser) =>
  async (t, files, { url, intercept } = {}) => {
    const host = Object.assign(await startSessionHost(t, files), { intercept });
    return { host, tab: await Tab.first(t, await browser(), host, url) };
  };

function testNavigations(visit) {
  test("a sign-in, the server's own page and an expired session reach the visitor", async (t) => {
    for (const builds of [plugin, command]) {
      const { host, tab } = await visit(t, builds.v1);
      assert.equal((await tab.go('/auth/as?user=Ada')).user, 'Ada');
      assert.equal((await tab.go('/admin')).title, 'admin');
      host.expired.add('Ada');
      for (const url of ['/', '/index.html?a=1']) assert.equal((await tab.go(url)).title, 'form');
      host.intercept = (_, response) => answer(response, 403, 'denied');
      assert.equal((await tab.go('/about')).title, 'denied');
    }
  });

  test('the precache answers if the host lacks the page, fails, is silent or is down', async (t) => {
    const { host, tab } = await visit(t, plugin.v1);
    for (const status of [404, 500, 503]) {
      host.intercept = (_, response) => answer(response, status, 'failed');
      assert.equal((await tab.go(`/orders/${status}`)).version, 'v1');
    }
    host.intercept = () => true;
    assert.equal((await tab.go('/orders/7')).version, 'v1');
    host.isDown = true;
    assert.equal((await tab.go('/')).version, 'v1');
  });

  test('a page of another build is not shown, whatever the query', async (t) => {
    for (const builds of [plugin, command]) {
      const { host, tab } = await visit(t, builds.v1);
      host.files = { ...builds.v2, '/sw.js': builds.v1['/sw.js'] };
      for (const url of ['/about', '/?source=pwa', '/about?page=2', '/']) {
        const { version } = await tab.go(url);
        assert.deepEqual([version, ...(await tab.parts())], ['v1', 'v1', 'v1'], url);
      }
    }
  });

  test('a page of another build is not shown if the host has rewritten its head', async (t) => {
    const { host, tab } = await visit(t, plugin.v1);
    const page = plugin.v2['/index.html'];
    const script = `<script>/*${'x'.repeat(400_000)}*/</script>`;
    for (const text of [page.replaceAll('"', "'"), page.replace('<head>', `$&${script}`)]) {
      host.files = { ...plugin.v2, '/sw.js': plugin.v1['/sw.js'], '/index.html': text };
      assert.equal((await tab.go('/')).version, 'v1');
    }
  });

  test('a host that wants a password gets it from the dialog, or shows its refusal', async (t) => {
    const { host, tab } = await visit(t, plugin.v1);
    host.files = { ...plugin.v2, '/sw.js': plugin.v1['/sw.js'] };
    const refuse = (response, challenge) =>
      answer(response.setHeader('www-authenticate', challenge), 401, 'refused');
    host.intercept = (_, response) =>
      !response.req.headers.authorization && refuse(response, 'Basic realm="app"');
    await tab.page.authenticate({ username: 'ada', password: 'secret' });
    assert.equal((await tab.go('/orders/7#top')).version, 'v1');
    // No browser opens a dialog for this incomplete challenge.
    host.intercept = (_, response) => refuse(response, 'Digest');
    assert.equal((await tab.go('/#top')).title, 'refused');
  });

  test('a route for pages lets the dialog for a password open', async (t) => {
    for (const builds of [custom, routed]) {
      const { host, tab } = await visit(t, builds.v1);
      // The driver also answers for an icon, for which no browser opens a dialog.
      host.intercept = ({ pathname }, response) =>
        pathname === '/admin' &&
        !response.req.headers.authorization &&
        answer(response.setHeader('www-authenticate', 'Basic realm="app"'), 401, 'refused');
      await tab.page.authenticate({ username: 'ada', password: 'secret' });
      assert.equal((await tab.go('/admin#top')).title, 'admin');
    }
  });

  test('a second visit makes one request, and none with an explicit appShell', async (t) => {
    for (const [builds, expected] of [
      [plugin, ['/orders/7']],
      [explicit, []],
    ]) {
      const { host, tab } = await visit(t, builds.v1);
      host.asked = [];
      await tab.go('/orders/7');
      await tab.parts();
      // The browser looks for a new worker by itself.
      const asked = host.asked.filter((one) => one !== '/sw.js');
      assert.deepEqual(asked, expected);
    }
  });
}

function testGuests(visit) {
  const url = '/auth/as?user=Ada';

  test("a precached page is a guest's, also if a CDN has an old one for guests", async (t) => {
    const lagging = ({ pathname, searchParams, user }, response) =>
      pathname === '/index.html' && !user && !searchParams.size && answer(response, 200, 'old');
    for (const intercept of [undefined, lagging]) {
      const { host, tab } = await visit(t, plugin.v1, { url, intercept });
      assert.equal((await tab.go('/about')).user, 'Ada');
      host.isDown = true;
      assert.equal((await tab.go('/')).user, 'guest');
    }
  });

  test('a host that refuses guests still gets its pages precached', async (t) => {
    const intercept = ({ pathname, user }, response) =>
      !user && pathname === '/index.html' && answer(response, 403, 'denied');
    const { host, tab } = await visit(t, plugin.v1, { url, intercept });
    host.isDown = true;
    assert.equal((await tab.go('/about')).version, 'v1');
  });
}

function testUpdates(visit) {
  test('a reload of the only tab takes a waiting version, also if the app has a frame', async (t) => {
    const { host, tab } = await visit(t, plugin.v2);
    await tab.go('/orders/7#top');
    await tab.page.evaluate(() => {
      const frame = Object.assign(document.createElement('iframe'), { src: '/admin' });
      return new Promise((resolve) => (document.body.appendChild(frame).onload = () => resolve()));
    });
    host.files = plugin.v1;
    await tab.findUpdate('v1', 2);
    const { path, version } = await tab.go();
    assert.deepEqual([path, version, ...(await tab.parts())], ['/orders/7', 'v1', 'v1', 'v1']);
  });

  test('a reload that takes a waiting version keeps the scroll position', async (t) => {
    const makeTall = (files) => ({
      ...files,
      '/index.html': `${files['/index.html']}<body style="height:9000px">`,
    });
    const { host, tab } = await visit(t, makeTall(plugin.v1));
    await tab.page.evaluate(() => scrollTo(0, 2_000));
    host.files = makeTall(plugin.v2);
    await tab.findUpdate('v2');
    assert.equal((await tab.go()).version, 'v2');
    await until('the position is restored', () => tab.page.evaluate(() => scrollY === 2_000));
  });

  test('a form that leads to no page leaves the app in place while a version waits', async (t) => {
    const { host, tab } = await visit(t, plugin.v1);
    host.files = plugin.v2;
    await tab.findUpdate('v2');
    host.intercept = ({ pathname }, response) =>
      (pathname === '/export' && response.writeHead(303, { location: '/exports/7' }).end()) ||
      (pathname === '/exports/7' && response.writeHead(204).end());
    await tab.page.evaluate(() => {
      const form = document.createElement('form');
      document.body.append(Object.assign(form, { method: 'post', action: '/export' }));
      form.submit();
    });
    await until('the host has the request', () => host.asked.includes('/exports/7'));
    assert.equal(await tab.page.evaluate(() => globalThis.app?.version), 'v1');
  });

  test('a second tab keeps its version, and a polled file stays with that version', async (t) => {
    const { host, tab } = await visit(t, plugin.v1);
    const second = await tab.another();
    host.files = plugin.v2;
    // An app that reloads until its version file agrees with its code would never stop otherwise.
    assert.deepEqual(await tab.parts('no-store'), ['v1', 'v1']);
    await tab.findUpdate('v2', 2);
    assert.equal((await tab.go()).version, 'v1');
    assert.deepEqual(await second.parts('no-store'), ['v1', 'v1']);
    await second.page.close();
    await tab.findUpdate('v2');
    assert.equal((await tab.go()).version, 'v2');
    assert.deepEqual(await tab.parts('no-store'), ['v2', 'v2']);
  });

  test('a fetch that skips caches gets a file that was edited on the host', async (t) => {
    for (const builds of [plugin, command]) {
      const { host, tab } = await visit(t, builds.v1);
      host.files = { ...builds.v1, '/data.json': '"edited"' };
      for (const cache of ['no-store', 'no-cache', 'reload']) {
        assert.deepEqual(await tab.parts(cache), ['v1', 'edited'], cache);
      }
      assert.deepEqual(await tab.parts(), ['v1', 'v1']);
      host.isDown = true;
      assert.deepEqual(await tab.parts('no-store'), ['v1', 'v1']);
    }
  });

  test('a worker of the previous release upgrades, and its tab keeps its lazy chunks', async (t) => {
    const { host, tab } = await visit(t, released.v1);
    await tab.go('/orders/7');
    host.files = plugin.v2;
    await tab.findUpdate('v2');
    assert.deepEqual(await tab.parts(), ['v1', 'v1']);
    await tab.page.evaluate(async () => {
      (await navigator.serviceWorker.ready).waiting.postMessage({ type: 'SKIP_WAITING' });
      navigator.serviceWorker.oncontrollerchange = () => (globalThis.isTaken = true);
    });
    await until('the new worker is active', () => tab.page.evaluate(() => globalThis.isTaken));
    assert.equal((await tab.go('/admin')).title, 'admin');
    host.isDown = true;
    assert.equal((await tab.go('/')).version, 'v2');
    assert.deepEqual(await tab.parts(), ['v2', 'v2']);
  });
}

for (const [name, start] of Object.entries(BROWSERS)) {
  describe(name, () => {
    /** Started by the first test that runs, so that a pattern of names can select a browser. */
    let started;
    after(async () => (await started)?.close());
    const visit = visitor(() => (started ??= start()));
    testNavigations(visit);
    testGuests(visit);
    testUpdates(visit);
    if (name === 'Firefox') testForeignLinks(visit, { plugin, offline, routed, custom });
  });
}
