/** A site with bundled scripts, whose pages have the package in their global scope. */
import { build } from 'esbuild';

import { startOrigin } from '../../lib/servers/origin.mjs';

const PAGE = '<!doctype html><link rel="icon" href="data:," /><script src="/page.js"></script>';

/** Source code that copies the exports of the entry points into the global scope. */
export const GLOBALS = ['', '/persist', '/channel', '/http']
  .map((entry, at) => `import * as m${at} from 'tidecache${entry}'; Object.assign(self, m${at});`)
  .join('');

/** Bundles a script for Safari, as an application's build would. */
export async function bundle(resolveDir, contents) {
  const options = { bundle: true, write: false, target: 'safari17', logLevel: 'error' };
  return (await build({ stdin: { contents, resolveDir }, ...options })).outputFiles[0].text;
}

/**
 * Starts an origin that serves `scripts`. Any other path is a page that loads `/page.js` and ends
 * with the number of requests for its URL. The query parameters become response headers. The first
 * request for `/hold` gets no response.
 */
export async function startApp(t, scripts) {
  const origin = await startOrigin(t, ({ url }, response, { pathname, searchParams }) => {
    const count = origin.asked.filter((one) => one === `GET ${url}`).length;
    if (pathname === '/hold' && count === 1) return;
    const type = pathname in scripts ? 'text/javascript' : 'text/html';
    response.writeHead(200, { 'content-type': type, ...Object.fromEntries(searchParams) });
    response.end(scripts[pathname] ?? PAGE + count);
  });
  return origin;
}

/** Runs in a page: registers `/sw.js`, and resolves when it is active. */
export async function register() {
  await navigator.serviceWorker.register('/sw.js');
  await navigator.serviceWorker.ready;
}
