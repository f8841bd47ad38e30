/** examples/almanac in Chromium, as `cargo xtask demo` serves it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startServer } from '../lib/browsers/playground-server.mjs';

const EXAMPLE = 'examples/almanac/';

/** Serves the playground, on a new port unless one is given. */
async function serveExample(port) {
  const { server, url } = await startServer(port);
  const stop = () => {
    server.kill();
    return once(server, 'close');
  };
  return { url: url + EXAMPLE, stop };
}

const browser = await startChromium();
after(() => browser.close());

/**
 * Opens the page in a new profile and runs `work`. Fails on page errors and cross-origin requests.
 */
async function visit(url, work, options = {}) {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  const said = [];
  page.on('pageerror', (error) => said.push(String(error)));
  page.on('request', (request) => {
    if (!/^data:/.test(request.url()) && !request.url().startsWith(new URL(url).origin)) {
      said.push(request.url());
    }
  });
  try {
    await page.goto(url);
    await shown(page);
    await work(page);
    assert.deepEqual(said, []);
  } finally {
    await context.close();
  }
}

/** Waits until every harbour and where it came from is shown, and no picture is still loading. */
const shown = (page) =>
  page.waitForFunction(
    () =>
      document.querySelectorAll('#harbours svg').length === 4 &&
      document.querySelectorAll('#why tr').length === 4 &&
      [...document.images].every(({ complete }) => complete),
  );
const sources = (page) => page.locator('#why td:nth-child(2)').allTextContents();

test('the almanac works without a network, once it was opened', async () => {
  const server = await serveExample();
  await visit(server.url, async (page) => {
    const says = (pattern) =>
      page.waitForFunction(
        (source) => new RegExp(source).test(document.querySelector('#why').textContent),
        pattern.source,
      );
    assert.deepEqual(new Set(await sources(page)), new Set(['network']));
    await page.getByRole('button', { name: 'Ask again' }).click();
    await says(/cache, fresh/);
    await page.getByRole('button', { name: 'Forget all tides' }).click();
    await says(/network/);
    await page.reload();
    await shown(page);
    await server.stop();
    await page.reload();
    await shown(page);
    for (const source of await sources(page)) assert.match(source, /^cache/);
    const areDrawn = await page.evaluate(() =>
      [...document.images].every(({ complete, naturalWidth }) => complete && naturalWidth > 0),
    );
    assert.ok(areDrawn, 'the pictures are there');
  });
});

const server = await serveExample();
after(() => server.stop());
for (const colorScheme of ['light', 'dark']) {
  for (const width of [320, 800, 1280]) {
    test(`the almanac fits ${width} pixels in ${colorScheme}`, async () => {
      const measure = async (page) => {
        const content = await page.evaluate(() => document.documentElement.scrollWidth);
        assert.equal(content, width);
      };
      await visit(server.url, measure, { colorScheme, viewport: { width, height: 800 } });
    });
  }
}
