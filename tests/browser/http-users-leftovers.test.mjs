/** The next user of a browser gets neither the last one's precached pages nor their leftovers. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { after, describe, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { untilControlled } from '../lib/browsers/page-waits.mjs';
import { findUpdate } from '../lib/browsers/static-host.mjs';
import { packageFile } from '../lib/package.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { startOrigin } from '../lib/servers/origin.mjs';
import { deferred } from '../lib/tools.mjs';
import { until } from '../lib/wait.mjs';
import { placesWith } from './lib/stored-texts.mjs';

const project = await makeProject('worker-leftovers');
const { writeServiceWorker } = createRequire(`${project}/`)('tidecache/vite');
const browser = await startChromium();
after(() => browser.close());

const PAGE = '<!doctype html><html><head><link rel="icon" href="data:,"></head><p>Hello, NAME</p>';
const FORM = '<p>Sign in</p><input type=password>';
const TYPES = { '.html': 'text/html', '.js': 'text/javascript' };

/** Resolves with the files of a site with a generated worker. */
async function generated(routes = []) {
  const folder = await mkdtemp(path.join(project, 'site-'));
  await write(folder, { 'index.html': PAGE });
  await writeServiceWorker(folder, { routes, register: false, autoUpdate: true });
  const read = (name) => readFile(path.join(folder, name), 'utf8');
  return { page: await read('index.html'), worker: await read('sw.js') };
}

/** Returns the files of a site whose worker lists its page by hand. */
const custom = ({ name = 'app', routes = '', url = '/' } = {}) => ({
  page: PAGE,
  worker: `import { createCache, NetworkFirst, NetworkOnly, route } from '/today/http-lite.js';
    const cache = createCache({ name: '${name}' });
    const files = cache.precache([{ url: '${url}', revision: '1' }]);
    cache.listen({ routes: [${routes}] });
    addEventListener('install', () => skipWaiting());
    addEventListener('message', ({ ports: [port] }) => {
      if (port) files.catch(() => {}).then(() => cache.settled()).then(() => port.postMessage(''));
    });`,
});

const html = (response, status, body) =>
  response.writeHead(status, { 'content-type': 'text/html' }).end(body);

/** The ways in which hosts refuse a guest. */
const REFUSALS = {
  'an error': (response) => html(response, 401, 'refused'),
  'a redirect': (response) => response.writeHead(302, { location: '/sign-in' }).end(),
  'a form': (response) => html(response, 200, FORM),
};

/** Installs the worker of `files` as Ada. The host greets the user, and may `refuse` guests. */
async function visit(t, files, options = {}) {
  const host = { files, greets: true, asked: [], ...options };
  const { url } = await startOrigin(t, async (request, response, { pathname }) => {
    if (host.isDown) return request.socket.destroy();
    const user = /user=(\w+)/.exec(request.headers.cookie)?.[1];
    const [, folder, name] = pathname.split('/');
    response.setHeader('cache-control', 'private, no-cache');
    response.setHeader('content-type', TYPES[path.extname(pathname)] ?? 'text/html');
    if (folder === 'today') return response.end(await readFile(packageFile(name)));
    if (folder === 'sw.js') return response.end(host.files.worker);
    if (folder === 'api') return response.end(`orders of ${user}`);
    if (folder === 'sign-in') return response.end('<p>Sign in with your provider</p>');
    if (folder === 'blank.txt') return response.end('<link rel="icon" href="data:,">');
    if (folder === 'moved') return response.writeHead(302, { location: '/' }).end();
    if (!user && host.refuse) return host.refuse(response);
    host.asked.push(user);
    await host.gate;
    return response.end(host.files.page.replace('NAME', host.greets ? (user ?? 'guest') : 'NAME'));
  });
  const context = await browser.newContext();
  t.after(() => context.close());
  const tab = await context.newPage();
  await tab.goto(`${url}/blank.txt`);
  const site = new Site(host, tab, url);
  await site.signIn('Ada');
  await tab.evaluate(() => void navigator.serviceWorker.register('/sw.js', { type: 'module' }));
  await untilControlled(tab);
  return site;
}

class Site {
  constructor(host, tab, url) {
    Object.assign(this, { host, tab, url });
  }

  /** Starts the session of a user, or ends it without one. */
  signIn(name = '') {
    return this.tab.evaluate((name) => void (document.cookie = `user=${name}; path=/`), name);
  }

  setUser(id) {
    return this.tab.evaluate(async (id) => (await import('/today/register.js')).setUser(id), id);
  }

  /** Resolves with the text of a page while the host is down. */
  async offline(url = '/') {
    this.host.isDown = true;
    const read = async (url) => /<p>(.*)<\/p>/.exec(await (await fetch(url)).text())[1];
    const text = await this.tab.evaluate(read, url).catch(() => 'no page');
    this.host.isDown = false;
    return text;
  }

  untilStored(text) {
    return until(`${text} is stored`, async () => (await this.placesWith(text)).length > 0);
  }

  untilErased(text) {
    return until(`${text} is erased`, async () => (await this.placesWith(text)).length === 0);
  }

  placesWith(text) {
    return this.tab.evaluate(placesWith, text);
  }

  /** Replaces a custom worker's page by that of a user, as 0.13.0 has stored it. */
  async storeAsEarlierRelease(name) {
    await this.settled();
    const store = async (body) => {
      const cache = await caches.open(`tidecache/%precache/app/${location.origin}/`);
      const [{ url }] = await cache.keys();
      const note = JSON.stringify({ key: url, url: `${location.origin}/`, bytes: 1, tags: [] });
      const page = new Response(body, { headers: { 'content-type': 'text/html' } });
      await cache.put(new Request(url, { headers: { 'tidecache-file': note } }), page);
    };
    await this.tab.evaluate(store, PAGE.replace('NAME', name));
  }

  /** Waits for the work of a custom worker. */
  settled() {
    return this.tab.evaluate(() => {
      const { port1, port2 } = new MessageChannel();
      navigator.serviceWorker.controller.postMessage('', [port2]);
      return new Promise((resolve) => (port1.onmessage = () => resolve()));
    });
  }

  /** Stops a custom worker, and waits until it has checked its files at the next start. */
  async restart() {
    const client = await this.tab.context().newCDPSession(this.tab);
    await client.send('ServiceWorker.enable');
    await client.send('ServiceWorker.stopAllWorkers');
    await client.detach();
    await this.settled();
  }

  async deploy(files) {
    await this.tab.evaluate(() => void (globalThis.old = navigator.serviceWorker.controller));
    this.host.files = files;
    await findUpdate(this.tab);
    const isTaken = () => {
      const { controller } = navigator.serviceWorker;
      return controller !== globalThis.old && controller.state === 'activated';
    };
    await until('the new version is active', () => this.tab.evaluate(isTaken));
  }
}

const plain = await generated();

describe('a page that is listed by hand', () => {
  test("is a guest's, also with a server's extension, a redirect or a form for all", async (t) => {
    for (const [url, more] of [['/a.php'], ['/moved'], ['/', '<input type="password">']]) {
      const site = await visit(t, { ...custom({ url }), page: PAGE + (more ?? '') });
      assert.equal(await site.offline(url), 'Hello, guest', url);
      assert.deepEqual(await site.placesWith('Hello, Ada'), []);
    }
  });

  test("is fetched again if an earlier release has stored a user's", async (t) => {
    const site = await visit(t, custom());
    await site.storeAsEarlierRelease('Ada');
    await site.restart();
    assert.equal(await site.offline(), 'Hello, guest');
    assert.deepEqual(await site.placesWith('Hello, Ada'), []);
  });

  test("of an earlier release is not replaced by a guest's sign-in form", async (t) => {
    const site = await visit(t, custom());
    await site.storeAsEarlierRelease('member');
    site.host.refuse = REFUSALS['a form'];
    await site.signIn();
    await site.restart();
    assert.equal(await site.offline(), 'Hello, member');
  });
});

describe('if the host refuses guests', () => {
  for (const [kind, files, way] of [
    ['generated', plain, 'an error'],
    ...longer(['a redirect', 'a form'], Object.keys(REFUSALS)).map((way) => [
      'custom',
      custom(),
      way,
    ]),
  ]) {
    test(`with ${way}, a ${kind} worker has the page of the current user alone`, async (t) => {
      const site = await visit(t, files, { refuse: REFUSALS[way] });
      assert.equal(await site.offline(), 'Hello, Ada');
      for (const name of ['Bob', 'Eve']) {
        await site.signIn(name);
        await site.setUser(name);
        const hasCopy = async () => (await site.placesWith(`Hello, ${name}`)).length === 2;
        await until('the page and its copy are stored', hasCopy);
        assert.equal(await site.offline(), `Hello, ${name}`);
      }
      // The app reports the sign-out before it ends the session.
      await site.setUser(null);
      if (kind === 'custom') {
        await site.tab.evaluate(async () => void (await fetch('/')));
        await site.signIn();
        await site.restart();
      }
      assert.equal(await site.offline(), 'no page');
      await site.untilErased('Hello');
    });
  }

  test("a late page of the last user is not the next one's", async (t) => {
    const site = await visit(t, plain, { refuse: REFUSALS['an error'] });
    const gate = deferred();
    Object.assign(site.host, { gate: gate.promise, asked: [] });
    await site.setUser('Ada');
    await until('the host has the request', () => site.host.asked.includes('Ada'));
    await site.signIn('Bob');
    await site.setUser('Bob');
    gate.resolve();
    await site.untilStored('Hello, Bob');
    assert.equal(await site.offline(), 'Hello, Bob');
  });

  test('a page that a sign-in could not fetch is stored at the next navigation', async (t) => {
    const refuse = t.mock.fn(REFUSALS['an error']);
    const site = await visit(t, plain, { refuse });
    await site.signIn();
    refuse.mock.resetCalls();
    await site.setUser('Bob');
    await until('the host has refused both requests', () => refuse.mock.callCount() >= 2);
    await site.signIn('Bob');
    await until('the page is stored', async () => {
      await site.tab.goto(site.url);
      return (await site.placesWith('Hello, Bob')).length > 0;
    });
  });

  test('a page that is as it was built stays for everybody', async (t) => {
    const site = await visit(t, plain, { refuse: REFUSALS['an error'], greets: false });
    for (const id of ['Ada', null]) await site.setUser(id);
    assert.equal(await site.offline(), 'Hello, NAME');
  });
});

describe("a sign-out erases the user's responses and URLs", async () => {
  const routed = {
    generated: await generated([
      { match: '/api/*', strategy: 'NetworkFirst' },
      { match: '/api/*', strategy: 'NetworkOnly', method: 'PUT' },
    ]),
    custom: custom({
      routes: `route('/api/*', new NetworkFirst()), route('/api/*', new NetworkOnly(), 'PUT')`,
    }),
  };
  for (const [kind, change, next] of [
    ['generated', 'keeps its routes'],
    ['generated', 'has lost its routes', plain],
    ['custom', 'has got another name', custom({ name: 'a/b' })],
    ['custom', 'has become a generated one', plain],
    ...longer(
      [],
      [
        ['generated', 'has become a custom one', custom()],
        ['custom', 'has lost its routes', custom()],
      ],
    ),
  ]) {
    test(`if a ${kind} worker ${change}`, async (t) => {
      const site = await visit(t, routed[kind]);
      await site.setUser('Ada');
      await site.tab.evaluate(async () => {
        const { CacheFirst, createCache } = await import('/today/http-lite.js');
        const cache = createCache({ name: 'page' });
        const network = async () => new Response('kept by the page');
        await (await cache.fetch(network, new CacheFirst())('/notes')).text();
        await cache.close();
        await (await fetch('/api/secret-read')).text();
        await (await fetch('/api/secret-write', { method: 'PUT' })).text();
      });
      for (const text of ['orders of Ada', 'secret-write']) await site.untilStored(text);
      if (next) await site.deploy(next);
      await site.setUser(null);
      for (const text of ['orders of Ada', 'secret-']) await site.untilErased(text);
      await site.untilStored('kept by the page');
      assert.equal(await site.offline(), 'Hello, guest');
    });
  }
});
