/** Tests of links from other sites, which Firefox would send as the site's own under a worker. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { longer } from '../../lib/random.mjs';
import { until } from '../../lib/wait.mjs';

const HTML = { 'content-type': 'text/html' };

/** Follows a link on a page of `origin`. Resolves with what the new page shows. */
async function follow(tab, origin, path, rel = '') {
  await tab.page.goto(`${origin}/admin`);
  const click = (link) => {
    globalThis.isLeft = true;
    setTimeout(() => Object.assign(document.createElement('a'), link).click());
  };
  await tab.page.evaluate(click, { href: tab.host.url + path, rel });
  return tab.look();
}

/**
 * Visits a site. Its `/notes/*` are pages whose title is their number of requests, and `sites` has
 * the `Sec-Fetch-Site` of each. While `trouble` is set, that answers all but the other site.
 */
async function visitNotes(visit, t, files) {
  const site = { sites: [], control: 's-maxage=600, no-cache', trouble: undefined };
  const intercept = ({ pathname, searchParams }, response) => {
    const { headers } = response.req;
    if (site.trouble && !headers.host.startsWith('localhost') && site.trouble(response, pathname)) {
      return true;
    }
    if (!pathname.startsWith('/notes/') && !searchParams.has('delete')) return false;
    const count = site.sites.push(headers['sec-fetch-site']);
    response.writeHead(200, { ...HTML, 'cache-control': site.control });
    return response.end(`<link rel="icon" href="data:,"><title>${count}</title>`);
  };
  const { host, tab } = await visit(t, files, { intercept });
  // For a browser, localhost is another site than 127.0.0.1.
  const other = host.url.replace('127.0.0.1', 'localhost');
  const fromOutside = (path, rel) => follow(tab, other, path, rel);
  return Object.assign(site, { host, tab, fromOutside });
}

const down = (response) => response.req.socket.destroy();
const failing = (status) => (response) => response.writeHead(status, HTML).end('<title>no</title>');

/** Runs in a page: resolves with the titles of the pages that routes have stored for `/notes/*`. */
async function storedNotes() {
  const opened = await Promise.all((await caches.keys()).map((name) => caches.open(name)));
  const responses = (await Promise.all(opened.map((cache) => cache.matchAll()))).flat();
  const texts = await Promise.all(responses.map((response) => response.text()));
  return texts.flatMap((text) => /^<link.*<title>(\d+)/.exec(text)?.[1] ?? []).join();
}

/** Declares the tests. Each of `builds` has the files of its versions, as `buildSite` makes them. */
export function testForeignLinks(visit, { plugin, offline, routed, custom }) {
  test("another site's link reaches the host once and as cross-site, with any worker", async (t) => {
    for (const builds of [plugin, routed, ...longer([], [offline, custom])]) {
      const { tab, sites, fromOutside } = await visitNotes(visit, t, builds.v1);
      await tab.go('/notes/1');
      await fromOutside('/notes/2#top');
      assert.equal(await tab.page.evaluate(() => location.hash), '#top');
      await fromOutside('/notes/3', 'noreferrer');
      await fromOutside('/?delete=4');
      assert.deepEqual(sites, ['same-origin', 'cross-site', 'cross-site', 'cross-site']);
    }
  });

  test("another site's link gets the precached app if the host fails or is down", async (t) => {
    const site = await visitNotes(visit, t, plugin.v1);
    for (const trouble of [down, failing(503)]) {
      site.trouble = trouble;
      assert.equal((await site.fromOutside('/notes/1')).version, 'v1');
    }
  });

  test('a link without a referrer keeps the precached app where the host has another', async (t) => {
    const site = await visitNotes(visit, t, plugin.v1);
    site.host.files = { ...plugin.v2, '/sw.js': plugin.v1['/sw.js'] };
    assert.equal((await site.fromOutside('/orders/7', 'noreferrer')).version, 'v1');
    site.trouble = failing(404);
    assert.equal((await site.fromOutside('/orders/8', 'noreferrer')).version, 'v1');
  });

  test("after a deployment, another site's link is sent once, and its page is whole", async (t) => {
    const { host, tab, sites, fromOutside } = await visitNotes(visit, t, plugin.v1);
    host.files = { ...plugin.v2, '/sw.js': plugin.v1['/sw.js'] };
    await fromOutside('/notes/1');
    assert.deepEqual(sites, ['cross-site']);
    const { version } = await fromOutside('/orders/7');
    assert.deepEqual([version, ...(await tab.parts())], ['v2', 'v2', 'v2']);
    assert.equal((await fromOutside('/')).version, 'v1');
  });

  test('a reload and Back keep the state of a page that a link has opened', async (t) => {
    const { tab, fromOutside } = await visitNotes(visit, t, plugin.v1);
    await fromOutside('/orders/7');
    // The lock and the listener keep the page out of the back-forward cache.
    const keep = () => {
      history.replaceState('kept', '');
      void navigator.locks.request('held', () => new Promise(() => {}));
      addEventListener('unload', () => {});
    };
    await tab.page.evaluate(keep);
    await tab.go();
    assert.equal(await tab.page.evaluate(() => history.state), 'kept');
    await tab.page.evaluate(keep);
    await tab.go('/admin');
    await tab.page.evaluate(() => void setTimeout(() => history.back()));
    const readState = () =>
      tab.page.evaluate(() => globalThis.app && [history.state]).catch(() => {});
    assert.deepEqual(await until('the app is back', readState), ['kept']);
  });

  test("another site's link meets no old page of the browser, and no changed cookie", async (t) => {
    const site = await visitNotes(visit, t, plugin.v2);
    site.trouble = (response, pathname) =>
      pathname === '/orders/7' &&
      response
        .writeHead(200, { ...HTML, 'cache-control': 'max-age=999' })
        .end(plugin.v1['/index.html']);
    await site.tab.go('/orders/7');
    site.trouble = undefined;
    assert.equal((await site.fromOutside('/orders/7')).version, 'v2');
    site.trouble = (response, pathname) =>
      pathname === '/tidecache' && response.writeHead(401, { 'set-cookie': 'state=new' }).end();
    await site.fromOutside('/notes/1');
    assert.deepEqual(
      [site.sites, await site.tab.page.evaluate(() => document.cookie)],
      [['cross-site'], ''],
    );
  });

  test("a route stores the page of another site's link, until the host forbids that", async (t) => {
    for (const builds of [custom, ...longer([], [routed])]) {
      const site = await visitNotes(visit, t, builds.v1);
      const { tab, fromOutside } = site;
      const isStored = (titles) => async () => (await tab.page.evaluate(storedNotes)) === titles;
      await tab.page.evaluate(() => globalThis.app.orders());
      await fromOutside('/notes/1');
      await until('the page is stored', isStored('1'));
      await fromOutside('/notes/1', 'noreferrer');
      await until('the page is replaced', isStored('2'));
      site.trouble = down;
      assert.equal((await fromOutside('/notes/1')).title, '2');
      Object.assign(site, { trouble: undefined, control: 'no-store' });
      await fromOutside('/notes/1');
      await until('the page is removed', isStored(''));
      assert.deepEqual(site.sites, Array(3).fill('cross-site'));
    }
  });
}
