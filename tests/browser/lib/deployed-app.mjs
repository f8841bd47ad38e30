/** Versions of an app that Vite has built with the plugin, and a host that deploys them. */
import { readdir, readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { build } from 'vite';

import { inRoot, makeProject, write } from '../../lib/projects/project.mjs';

/** The app's base path. A page outside it can inspect the worker without being its client. */
export const BASE = '/app/';
/** Each file that differs between versions contains the name of its version. */
export const VERSIONS = ['version-1', 'version-2', 'version-3'];

/** Replaces the version of a file that the worker has marked with the header `tidecache-doubt`. */
export const DOUBT = 'doubt';

const TYPES = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.json': 'application/json',
};

const pageOf = (head) =>
  `<!doctype html>\n<html>\n<head>\n<link rel="icon" href="data:," />\n${head}\n</head>\n</html>\n`;

const sourcesOf = (version) => ({
  'index.html': pageOf(`<title>${version}</title>
<script>globalThis.firstController = navigator.serviceWorker.controller;</script>
<script type="module" src="/src/main.js"></script>`),
  'public/data.json': JSON.stringify({ version }),
  'src/main.js': `import { watchUpdates } from 'tidecache/register';
import './style.css';
watchUpdates((apply) => (globalThis.apply = apply));
navigation.addEventListener('navigate', (event) => {
  if (!globalThis.staysOnce) return;
  globalThis.staysOnce = false;
  event.preventDefault();
});
globalThis.app = {
  version: '${version}',
  lazy: () => import('./steady.js').then(() => import('./lazy.js')).then((one) => one.default),
  async data() {
    const response = await fetch('${BASE}data.json');
    return response.headers.has('tidecache-doubt') ? '${DOUBT}' : (await response.json()).version;
  },
};`,
  'src/style.css': `p::after { content: '${version}' }`,
  'src/lazy.js': `export default '${version}';`,
  'src/steady.js': "export default 'the same in all versions';",
});

/**
 * Builds all versions, with the `'generated'` worker or the worker of the `'guide'`. Returns the
 * files of each version by name.
 */
export async function buildVersions(worker) {
  const root = await makeProject(`deployments-${worker}`);
  const plugin = pathToFileURL(path.join(root, 'node_modules/tidecache/vite.js'));
  const { serviceWorker } = await import(plugin);
  if (worker === 'guide') {
    const source = await readFile(inRoot('examples/service-worker/src/sw.js'), 'utf8');
    await write(root, {
      'src/sw.js': source.replaceAll("'/", `'${BASE}`),
      'public/offline.html': pageOf('<title>offline</title>'),
    });
  }
  const builds = {};
  for (const version of VERSIONS) {
    await write(root, sourcesOf(version));
    const plugins = [serviceWorker()];
    await build({ base: BASE, configFile: false, logLevel: 'error', plugins, root });
    const dist = path.join(root, 'dist');
    const names = (await readdir(dist, { recursive: true })).filter(path.extname).sort();
    const read = async (name) => [name, await readFile(path.join(dist, name), 'utf8')];
    const files = new Map(await Promise.all(names.map(read)));
    const tell = `addEventListener('message', ({ ports }) => ports[0]?.postMessage('${version}'));`;
    builds[version] = files.set('sw.js', `${files.get('sw.js')}\n${tell}`);
  }
  return builds;
}

/**
 * Starts a host that serves `host.files`. The fields of `habits` are:
 * - `vary`: it sends a `Vary` header.
 * - `fallsBack`: it serves index.html for every missing file.
 * - `rewrites`: it modifies pages.
 * - `maxAge`: browsers may cache assets for this many seconds.
 */
export async function startHost(habits) {
  const host = { files: new Map(), isDown: false, hold: undefined };
  const server = createServer(async (request, response) => {
    const { pathname } = new URL(request.url, 'http://host');
    if (!pathname.startsWith(BASE)) {
      response.writeHead(200, { 'content-type': 'text/html' }).end(pageOf(''));
      return;
    }
    const asked = pathname.slice(BASE.length) || 'index.html';
    if (request.headers.referer?.endsWith('/sw.js')) await host.hold?.(asked);
    const name = host.files.has(asked) || !habits.fallsBack ? asked : 'index.html';
    let body = host.files.get(name);
    if (host.isDown) {
      request.socket.destroy();
      return;
    }
    if (habits.rewrites && name.endsWith('.html')) {
      const added = `<script>globalThis.ray = ${Math.random()}</script></head>`;
      body = body?.replaceAll('\n', '').replace('</head>', added);
    }
    const isKept = body !== undefined && name === asked && name !== 'sw.js';
    response.writeHead(body === undefined ? 404 : 200, {
      'cache-control':
        isKept && name.startsWith('assets/') ? `max-age=${habits.maxAge}` : 'no-cache',
      'content-type': TYPES[path.extname(name)] ?? 'text/plain',
      ...(habits.vary && { vary: habits.vary }),
    });
    response.end(body ?? 'not found');
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  host.url = `http://127.0.0.1:${server.address().port}`;
  host.close = () => {
    server.closeAllConnections();
    server.close();
  };
  return host;
}
