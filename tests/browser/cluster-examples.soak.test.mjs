/**
 * Runs examples/three-workers in Chromium, both as `cargo xtask demo` serves it and as Vite builds
 * it with the packed package in a separate project.
 */
import assert from 'node:assert/strict';
import { readdir, readFile } from 'node:fs/promises';
import { after, test } from 'node:test';

import * as vite from 'vite';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startServer } from '../lib/browsers/playground-server.mjs';
import { serve } from '../lib/browsers/static-server.mjs';
import { failingLogger } from '../lib/projects/bundlers.mjs';
import { inRoot, makeProject } from '../lib/projects/project.mjs';
import { longer } from '../lib/random.mjs';
import { LONG_TIMEOUT_MS, until } from '../lib/wait.mjs';

const EXAMPLE = 'examples/three-workers';
const SCRIPTS = ['main.mjs', 'node.mjs'];

const { server: demo, url: origin } = await startServer();
const served = `${origin}${EXAMPLE}/`;
const browser = await startChromium();
after(async () => {
  await browser.close();
  demo.kill();
});

/** What the cache logs when a busy machine stalls a worker beyond the example's timeout. */
const STALL = /a call has failed: CacheQuorumError.* in time|the backend answers again/;

/**
 * Opens the page and runs `work`. Fails on a request to another origin, and unless the console has
 * the patterns in `logs` and at most a {@link STALL}. `scripts` replaces scripts by their URLs.
 */
async function visit(url, work, { scripts = {}, logs = [], ...options } = {}) {
  const page = await browser.newPage(options);
  const said = [];
  page.on('console', (message) => said.push(message.text()));
  page.on('pageerror', (error) => said.push(String(error)));
  page.on('request', (request) => {
    if (!request.url().startsWith(new URL(url).origin)) said.push(request.url());
  });
  try {
    for (const [script, body] of Object.entries(scripts)) {
      await page.route(script, (route) => route.fulfill({ body, contentType: 'text/javascript' }));
    }
    await page.goto(url);
    await work(page);
    const allowed = [/^data:/, STALL, ...logs];
    const isUnexpected = (message) => !allowed.some((pattern) => pattern.test(message));
    assert.deepEqual(said.filter(isUnexpected), []);
    for (const pattern of logs) assert.match(said.join('\n'), pattern);
  } finally {
    await page.close();
  }
}

const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
const number = async (page, id) => Number((await page.textContent(`#${id}`)).replaceAll(',', ''));

/** Waits until the newest line of the page's log matches `pattern`. */
const logged = (page, pattern) =>
  page.waitForFunction(
    (source) => new RegExp(source).test(document.querySelector('#log li')?.textContent ?? ''),
    pattern.source,
  );

/** Resolves with whether the card of node `id` shows `text` as its stored value. */
const holds = (page, id, text) =>
  page.evaluate(
    ([id, text]) => {
      const cards = [...document.querySelectorAll('#nodes li')];
      const card = cards.find((one) => one.querySelector('h3').textContent === `Node ${id}`);
      return card.querySelector('.held').textContent === text;
    },
    [id, text],
  );

const allAreUp = (page) =>
  page.waitForFunction(() => document.querySelectorAll("[data-state='up']").length === 3);

/** Writes until this node holds the value: a node that has just started may refuse a write. */
const writeTo = (page, id) =>
  until(`${id} holds a write`, async () => {
    await press(page, 'Write');
    await logged(page, /set greeting/);
    return holds(page, id, 'Holds "moin"');
  });

/** Terminates one node under load and replaces it. No call may fail. */
async function loseOneNode(page) {
  await logged(page, /two of three can be reached/);
  await page.getByLabel('Value').fill('moin');
  await page.getByLabel('Value').press('Enter');
  await logged(page, /set greeting to "moin": two of three have it/);
  await press(page, 'Read by quorum');
  await logged(page, /get greeting: "moin"/);
  for (const survivor of ['a', 'b']) await writeTo(page, survivor);

  await press(page, 'Start');
  // Match a digit, because `Number()` cannot parse a count such as 1,000.
  await page.waitForFunction(() => /[1-9]/.test(document.querySelector('#done').textContent));
  await press(page, 'Terminate c');
  await until('c has ended', () => holds(page, 'c', 'Its worker has ended'));
  await press(page, 'Read by quorum');
  await logged(page, /get greeting: "moin"/);

  await press(page, 'Start c anew');
  await logged(page, /node c is back/);
  await allAreUp(page);
  await press(page, 'Read by quorum');
  await logged(page, /get greeting: "moin"/);
  await writeTo(page, 'c');
  await until('a hundred calls are done', async () => (await number(page, 'done')) > 100);
  await press(page, 'Stop');
  assert.deepEqual([await number(page, 'failed'), await number(page, 'wrong')], [0, 0]);
}

/** The cache logs the start of an outage. */
const OUTAGE = { logs: [/a call has failed: CacheQuorumError/] };

/** Ends two nodes, so that a read fails at its timeout. */
async function loseTwoNodes(page) {
  await logged(page, /two of three can be reached/);
  await allAreUp(page);
  await press(page, 'Terminate a');
  await press(page, 'Terminate b');
  await press(page, 'Read by quorum');
  await logged(page, /ERR_CACHE_QUORUM, 2 nodes were needed and \d answered: .*a timeout/);
}

/**
 * Returns a file of the example whose client has a long timeout if the page's URL has a query.
 * Without c every call needs both other workers, and a busy machine can stall one for a second.
 */
function withLongTimeout(name, source) {
  const [last, option] = {
    'main.mjs': ['epoch: EPOCH', `timeout: location.search ? ${LONG_TIMEOUT_MS} : undefined`],
    'node.mjs': ['id: self.name', `maxTimeout: ${LONG_TIMEOUT_MS}`],
  }[name];
  assert.ok(source.includes(last), `${name} has no "${last}"`);
  return source.replace(last, `${last}, ${option}`);
}

test('the example with three workers runs without a bundler', async () => {
  await visit(served, loseTwoNodes, OUTAGE);
  const scripts = {};
  for (const name of SCRIPTS) {
    scripts[served + name] = withLongTimeout(name, await (await fetch(served + name)).text());
  }
  await visit(`${served}?long`, loseOneNode, { scripts });
});

test('the example with three workers also runs after a Vite build', async () => {
  const files = {};
  for (const name of await readdir(inRoot(EXAMPLE))) {
    files[name] = await readFile(inRoot(EXAMPLE, name), 'utf8');
  }
  for (const name of SCRIPTS) files[name] = withLongTimeout(name, files[name]);
  const project = await makeProject('three-workers', files);
  await vite.build({
    build: { outDir: 'dist' },
    configFile: false,
    customLogger: failingLogger(),
    logLevel: 'silent',
    root: project,
  });
  const server = await serve(`${project}/dist`);
  try {
    await visit(`${server.url}/index.html`, loseTwoNodes, OUTAGE);
    await visit(`${server.url}/index.html?long`, loseOneNode);
  } finally {
    await server.close();
  }
});

for (const [colorScheme, usual] of Object.entries({ light: 1280, dark: 320 })) {
  for (const width of longer([usual], [320, 800, 1280])) {
    test(`the three workers fit ${width} pixels in ${colorScheme}`, async () => {
      const options = { colorScheme, viewport: { width, height: 800 } };
      const measure = async (page) => {
        await logged(page, /two of three can be reached/);
        const content = await page.evaluate(() => document.documentElement.scrollWidth);
        assert.equal(content, width);
      };
      await visit(served, measure, options);
    });
  }
}
