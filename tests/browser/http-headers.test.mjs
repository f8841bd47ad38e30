/** A release that changes the host's policies gives the unchanged precached files the new headers. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { after, test } from 'node:test';

import { build } from 'esbuild';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { findUpdate, firstVisit } from '../lib/browsers/static-host.mjs';
import { packageFile } from '../lib/package.mjs';
import { makeProject, write } from '../lib/projects/project.mjs';
import { loadPrevious, previousFile } from '../lib/releases/releases.mjs';
import { startOrigin } from '../lib/servers/origin.mjs';
import { until } from '../lib/wait.mjs';

const project = await makeProject('worker-headers');
const TODAY = { ...createRequire(`${project}/`)('tidecache/vite'), fileOf: packageFile };
const PREVIOUS = { ...(await loadPrevious('vite')), fileOf: previousFile };
const browser = await startChromium();
after(() => browser.close());

const COEP = 'cross-origin-embedder-policy';
const CSP = 'content-security-policy';
const ISOLATED = { 'cross-origin-opener-policy': 'same-origin', [COEP]: 'require-corp' };
const TYPES = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.txt': 'text/plain',
};
const UNCHANGED = {
  'about.html': '<!doctype html><html><head></head>about',
  // After so many files, one stands for all of its kind.
  ...Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`${at}.css`, 'a{}'])),
  'a.txt': 'a',
  'lib/a.js': '1',
  'lib/a.worker.js': '2',
  'lib/sum.js': 'postMessage(40 + 2);',
  'lib/z.js': '3',
};

const customWorker = (file) => `import { createCache } from ${JSON.stringify(file)};
  const cache = createCache({ name: 'app' });
  cache.precache(self.__WB_MANIFEST);
  cache.listen();`;

/** Resolves with the folder of a version. Its worker is `'generated'`, `'routed'` or `'custom'`. */
async function buildVersion(title, kind, { writeServiceWorker, fileOf } = TODAY) {
  const folder = await mkdtemp(path.join(project, 'site-'));
  const page = `<!doctype html><html><head><link rel="icon" href="data:,"><title>${title}</title>`;
  await write(folder, { ...UNCHANGED, 'index.html': `${page}</head>` });
  const options = { autoUpdate: true };
  if (kind === 'routed') options.routes = [{ match: '/api/*', strategy: 'NetworkFirst' }];
  if (kind === 'custom') {
    options.source = path.join(folder, 'sw.js');
    const stdin = { contents: customWorker(fileOf('http-lite.js')), resolveDir: project };
    await build({ stdin, bundle: true, outfile: options.source, logLevel: 'error' });
  }
  await writeServiceWorker(folder, options);
  return folder;
}

/**
 * Visits a host that sends `headersOf(name)` with each file. Like many, it lets browsers keep
 * scripts, and sends a 304 whenever it is asked for one.
 */
async function visit(t, folder, headersOf) {
  const site = { folder, headersOf, refusesHead: false };
  const origin = await startOrigin(t, async ({ method, headers }, response, { pathname }) => {
    const name = pathname.slice(1) || 'index.html';
    const body = await readFile(path.join(site.folder, name)).catch(() => undefined);
    if (!body || (method === 'HEAD' && site.refusesHead)) return response.writeHead(405).end();
    if (headers['if-none-match']) return response.writeHead(304).end();
    const kept = name.startsWith('lib/') && { etag: '"1"', 'cache-control': 'max-age=9999' };
    const fields = { 'content-type': TYPES[path.extname(name)], ...kept, ...site.headersOf(name) };
    return response.writeHead(200, fields).end(body);
  });
  const tab = await firstVisit(t, browser, origin.url);
  /** Resolves with the unchanged files that the update has downloaded. */
  const deploy = async (next, title, nextHeadersOf) => {
    const start = origin.asked.length;
    Object.assign(site, { folder: next, headersOf: nextHeadersOf });
    await findUpdate(tab);
    await until(`${title} is shown`, async () => (await tab.title().catch(() => '')) === title);
    await tab.waitForLoadState();
    const asked = origin.asked.slice(start);
    return Object.keys(UNCHANGED).filter((name) => asked.includes(`GET /${name}`));
  };
  return Object.assign(site, { origin, tab, deploy });
}

/** Runs in a page: resolves with whether it is isolated, and with the result of its web worker. */
const compute = () =>
  new Promise((resolve) => {
    const onmessage = ({ data }) => resolve([crossOriginIsolated, data]);
    const onerror = () => onmessage({ data: 'blocked' });
    Object.assign(new Worker('/lib/sum.js'), { onmessage, onerror });
  });

const headerOf = (tab, url, name) =>
  tab.evaluate(async ([url, name]) => (await fetch(url)).headers.get(name), [url, name]);

for (const kind of ['generated', 'routed', 'custom']) {
  test(`the previous release's ${kind} worker upgrades, and isolation blocks no file`, async (t) => {
    const { origin, tab, deploy } = await visit(
      t,
      await buildVersion('1', kind, PREVIOUS),
      () => {},
    );
    await deploy(await buildVersion('2', kind), '2', () => ISOLATED);
    await origin.stop();
    await tab.reload();
    assert.deepEqual(await tab.evaluate(compute), [true, 42]);
    for (const name of Object.keys(UNCHANGED)) {
      assert.equal(await headerOf(tab, name, COEP), 'require-corp', name);
    }
    const readCopy = async (name) => (await caches.match('/about.html')).headers.get(name);
    assert.equal(await tab.evaluate(readCopy, COEP), 'require-corp');
  });
}

const VERSIONS = {
  1: await buildVersion('1', 'generated'),
  2: await buildVersion('2', 'generated'),
};

test('an update notices a policy that is removed, or that only some files have', async (t) => {
  const site = await visit(t, VERSIONS[1], () => ISOLATED);
  const policies = [
    ['lib/sum.js', COEP, /^$/],
    ['lib/z.js', CSP, /^lib\//],
    ['about.html', CSP, /\.html$/],
    ['lib/a.worker.js', CSP, /worker/],
    ['a.txt', 'cross-origin-resource-policy', /\.txt$/],
  ];
  for (const [at, [url, header, pattern]] of policies.entries()) {
    const value = header === CSP ? `img-src a${at}.test` : 'same-site';
    const title = at % 2 ? '1' : '2';
    site.refusesHead = header === CSP;
    await site.deploy(VERSIONS[title], title, (name) => pattern.test(name) && { [header]: value });
    assert.equal(await headerOf(site.tab, url, header), pattern.test(url) ? value : null, url);
  }
});

test('an update downloads no unchanged file for new nonces, hashes or report URLs', async (t) => {
  let count = 0;
  const headersOf = () => ({
    [CSP]: `script-src 'self' 'nonce-${count++}' 'sha256-${count}'; report-uri /r/${count}`,
  });
  const { origin, deploy } = await visit(t, VERSIONS[1], headersOf);
  assert.deepEqual(await deploy(VERSIONS[2], '2', headersOf), []);
  const checked = new Set(origin.asked.filter((one) => /^HEAD .*css/.test(one)));
  assert.ok(checked.size < 20, 'a request for each file');
});
