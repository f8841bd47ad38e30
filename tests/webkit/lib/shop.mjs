/** A site with forms and downloads, which can be built with each kind of worker, or with none. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { text } from 'node:stream/consumers';

import { build } from 'vite';

import { write } from '../../lib/projects/project.mjs';
import { reply, startOrigin } from '../../lib/servers/origin.mjs';
import { deferred } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { register } from './app.mjs';

/** Half of each download. It is more than browsers read for MIME sniffing. */
export const HALF = 'a'.repeat(50_000);

const HTML = { 'content-type': 'text/html', 'cache-control': 's-maxage=600, no-cache' };

/** Returns a page that reports its title when it has loaded. */
const pageOf = (title) => `<!doctype html><html><head><link rel="icon" href="data:,">
  <title>${title}</title></head>
  <body onload="fetch('/shown?' + document.title, { method: 'PUT' })"></body></html>`;

/** Builds the site with the plugin's `options`, and a custom `worker`. Resolves with its folder. */
export async function buildShop(project, { options, worker }) {
  const { serviceWorker } = createRequire(`${project}/`)('tidecache/vite');
  const root = await mkdtemp(path.join(project, 'shop-'));
  await write(root, { 'index.html': pageOf('home'), ...(worker && { 'src/sw.js': worker }) });
  if (worker || options?.offlinePage)
    await write(root, { 'public/offline.html': pageOf('offline') });
  const plugins = options ? [serviceWorker({ register: false, ...options })] : [];
  const server = { proxy: { '/backend': 'http://backend.test' } };
  await build({ root, configFile: false, logLevel: 'error', plugins, server });
  return path.join(root, 'dist');
}

/** Runs in a page: posts a form. */
export function submit(action) {
  document.body.innerHTML = `<form method="post" action="${action}"><input name="item" value="7">`;
  setTimeout(() => document.forms[0].submit());
}

/** Runs in a page: follows a link. */
export function follow(href) {
  document.body.innerHTML = `<a href="${href}">link</a>`;
  setTimeout(() => document.links[0].click());
}

/**
 * Serves a built site, and opens it under its worker. An unknown path returns a page whose title is
 * the number of `forms` posted. With `?file=NAME`, it returns a download whose second half waits
 * for `release()`, as does the response to a form with `?slow`. `foreignUrl` is a cross-site URL.
 */
export async function visitShop(t, tab, folder) {
  const forms = [];
  const shown = [];
  const { promise: released, resolve: release } = deferred();
  const origin = await startOrigin(t, async (request, response, url) => {
    const { pathname, search, searchParams } = url;
    const file = path.join(folder, pathname === '/' ? 'index.html' : pathname);
    if (pathname === '/shown') {
      shown.push(search.slice(1));
      response.end();
    } else if (request.method === 'POST') {
      forms.push({ headers: request.headers, body: await text(request) });
      if (searchParams.has('slow')) await released;
      reply(response, { location: pathname }, '', 303);
    } else if (searchParams.has('file')) {
      response.writeHead(200, {
        'content-type': 'application/zip',
        'cache-control': 's-maxage=600',
        'content-disposition': `attachment; filename=${searchParams.get('file')}`,
        ...Object.fromEntries(searchParams),
      });
      response.write(HALF);
      await released;
      response.end(HALF);
    } else if (existsSync(file)) {
      const headers = file.endsWith('.js') ? { 'content-type': 'text/javascript' } : HTML;
      reply(response, headers, readFileSync(file));
    } else {
      reply(response, { ...HTML, ...Object.fromEntries(searchParams) }, pageOf(forms.length));
    }
  });
  const titleAfter = async (navigate) => {
    const count = shown.length;
    await navigate();
    return until('the next page is shown', () => shown[count]);
  };
  const open = (url) => titleAfter(() => tab.goto(new URL(url, origin.url).href));
  // The navigation may end the script before the driver has its result.
  const post = (url) =>
    titleAfter(() => void tab.evaluate(submit, origin.url + url).catch(() => {}));
  await open('/');
  if (existsSync(path.join(folder, 'sw.js'))) {
    await tab.evaluate(register);
    const isControlled = () => navigator.serviceWorker.controller?.state === 'activated';
    await until('the worker controls the tab', () => tab.evaluate(isControlled));
  }
  const foreignUrl = origin.url.replace('127.0.0.1', 'localhost');
  return { ...origin, foreignUrl, forms, open, post, release };
}
