/** An app behind a server with sessions, built with or without a worker, and its visitor's tabs. */
import { mkdtemp, readdir, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';

import { build } from 'vite';

import { startFirefox, startFullChromium } from '../../lib/browsers/browsers.mjs';
import { untilControlled } from '../../lib/browsers/page-waits.mjs';
import { write } from '../../lib/projects/project.mjs';
import { startOrigin } from '../../lib/servers/origin.mjs';
import { until } from '../../lib/wait.mjs';

/** The browsers, which have the same driver. */
export const BROWSERS = { Chromium: startFullChromium, Firefox: startFirefox };
export const VERSIONS = ['v1', 'v2', 'v3'];

const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.json': 'application/json' };

/** The `Cache-Control` of a user's data. Express sends the second one with each file. */
const API = {
  '/api/orders': 'private, no-cache',
  '/api/invoice': 'public, max-age=0',
  '/api/profile': 'no-cache',
};

const pageOf = (title, head = '') =>
  `<!doctype html><html><head><link rel="icon" href="data:,"><title>${title}</title>${head}</head>`;

const sourcesOf = (version) => ({
  'index.html': pageOf('app', `<script type="module" src="/main.js"></script>`),
  'main.js': `import { setUser } from 'tidecache/register';
  globalThis.app = {
    version: '${version}',
    lazy: () => import('./lazy.js').then((one) => one.default),
    data: (cache) => fetch('/data.json', { cache }).then((response) => response.json()),
    async orders(namesUsers = true) {
      const get = async (url) => (await fetch(url)).json();
      const user = await get('/me');
      if (namesUsers) await setUser(user);
      return Promise.all(['/api/orders', '/api/invoice', '/api/profile?of=' + user + '.'].map(get));
    },
  };`,
  'lazy.js': `export default '${version}';`,
  'public/fixed.js': '// Each version has this file.',
  'public/data.json': `"${version}"`,
});

/** Worker code that replies to a message with its version and the number of its clients. */
const tellerOf = (version) => `addEventListener('message', ({ ports: [port] }) => {
  if (port) clients.matchAll().then(({ length }) => port.postMessage(['${version}', length]));
});`;

/**
 * Builds each version, and resolves with its files by path. `maker` is `'plugin'`, `'command'` or
 * `'none'`. The command gets a second page. `library` replaces today's `tidecache/vite`. `options`
 * may be a function of the version.
 */
export async function buildSite(project, maker, { options, library, versions = VERSIONS } = {}) {
  const { serviceWorker, writeServiceWorker } =
    library ?? createRequire(`${project}/`)('tidecache/vite');
  const root = await mkdtemp(path.join(project, 'site-'));
  const dist = path.join(root, 'dist');
  const builds = {};
  for (const version of versions) {
    await write(root, sourcesOf(version));
    const own = typeof options === 'function' ? options(version) : options;
    const plugins = maker === 'plugin' ? [serviceWorker(own)] : [];
    await build({ configFile: false, logLevel: 'error', plugins, root });
    if (maker === 'command') {
      await write(dist, { 'about.html': await readFile(path.join(dist, 'index.html')) });
      await writeServiceWorker(dist, own);
    }
    builds[version] = {};
    for (const name of (await readdir(dist, { recursive: true })).filter(path.extname)) {
      const text = await readFile(path.join(dist, name), 'utf8');
      const more = name === 'sw.js' ? tellerOf(version) : '';
      builds[version][`/${name.replaceAll(path.sep, '/')}`] = text + more;
    }
  }
  return builds;
}

/**
 * Serves `host.files`, writes the user into each page, and sends index.html for unknown paths. The
 * sessions of `host.expired` lead to a sign-in form. `host.intercept` may answer first, and returns
 * whether it has. `host.asked` has the paths of the requests. All files get `host.headers`.
 */
export async function startSessionHost(t, files) {
  const host = { files, expired: new Set(), asked: [], isDown: false };
  const { url } = await startOrigin(t, (request, response, { pathname, searchParams }) => {
    if (host.isDown) return request.socket.destroy();
    host.asked.push(pathname);
    const user = /user=(\w+)/.exec(request.headers.cookie)?.[1];
    if (host.intercept?.({ pathname, searchParams, user }, response)) return undefined;
    const redirect = (location, more) => response.writeHead(302, { location, ...more }).end();
    const send = (name, text, control = 'private, no-cache') => {
      const type = TYPES[path.extname(name)];
      response.writeHead(200, { 'content-type': type, 'cache-control': control, ...host.headers });
      response.end(text.replace('</head>', `<script>user = '${user ?? 'guest'}'</script></head>`));
    };
    if (pathname === '/auth/as') {
      return redirect('/', { 'set-cookie': `user=${searchParams.get('user')}; Path=/` });
    }
    if (pathname === '/auth/form') return send('form.html', pageOf('form'));
    if (host.expired.has(user)) return redirect('/auth/form');
    if (pathname === '/me') return send('me.json', JSON.stringify(user ?? null));
    if (pathname in API) return send('api.json', `"data of ${user ?? 'guest'}."`, API[pathname]);
    if (pathname === '/api/terms') return send('terms.json', '"terms"', 's-maxage=600, no-cache');
    if (pathname === '/admin') return send('admin.html', pageOf('admin'));
    const name = [pathname, `${pathname}.html`, '/index.html'].find((one) => one in host.files);
    return send(name, host.files[name]);
  });
  return Object.assign(host, { url });
}

/** A tab that visits one host. */
export class Tab {
  constructor(page, host) {
    this.page = page;
    this.host = host;
  }

  /** Opens the start page in a new profile. With a worker, waits until that controls the tab. */
  static async first(t, browser, host, url = '/') {
    const profile = await browser.createBrowserContext();
    t.after(() => profile.close());
    const tab = await Tab.#open(profile, host, url);
    if ('/sw.js' in host.files) await untilControlled(tab.page);
    return tab;
  }

  static async #open(profile, host, url) {
    const tab = new Tab(await profile.newPage(), host);
    await tab.page.goto(host.url + url);
    return tab;
  }

  /** Opens the start page in another tab of the same profile. */
  another() {
    return Tab.#open(this.page.browserContext(), this.host, '/');
  }

  /** Follows a link, or reloads without a URL. Resolves with what the new page shows. */
  async go(url) {
    await this.page.evaluate((url) => {
      globalThis.isLeft = true;
      setTimeout(() => (url ? location.assign(url) : location.reload()));
    }, url);
    return this.look();
  }

  /** Resolves with what the page shows once it has loaded. */
  look() {
    const read = () => {
      const { isLeft, user, app } = globalThis;
      const isReady = !isLeft && document.title && document.readyState === 'complete';
      const { title } = document;
      return isReady && { title, path: location.pathname, user, version: app?.version };
    };
    // This fails in the middle of a navigation.
    return until('the page has loaded', () => this.page.evaluate(read).catch(() => false));
  }

  /** Resolves with the versions of the page's lazy chunk and of its data. */
  parts(cache = 'default') {
    const read = (cache) => Promise.all([globalThis.app.lazy(), globalThis.app.data(cache)]);
    return this.page.evaluate(read, cache);
  }

  /** Waits until the newest worker is that of `version`, and the active one has `tabs` clients. */
  async findUpdate(version, tabs = 1) {
    const read = async () => {
      const registration = await navigator.serviceWorker.ready;
      await registration.update().catch(() => undefined);
      const { installing, waiting, active } = registration;
      const ask = (worker) =>
        new Promise((resolve) => {
          const { port1, port2 } = new MessageChannel();
          port1.onmessage = ({ data }) => resolve(data);
          worker.onstatechange = () => resolve([]);
          worker.postMessage('', [port2]);
        });
      return installing ? [] : [(await ask(waiting ?? active))[0], (await ask(active))[1]];
    };
    const isFound = async () => String(await this.page.evaluate(read)) === `${version},${tabs}`;
    await until(`${version} is installed`, isFound);
  }
}
