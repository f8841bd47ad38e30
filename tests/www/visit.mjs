/** Helpers that open the playground in Chromium, served as by `cargo xtask demo`. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { after, before } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startServer } from '../lib/browsers/playground-server.mjs';

const ARGUMENTS = ['--no-sandbox', '--disable-gpu', '--disable-quic', '--disable-dev-shm-usage'];
const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

let server;
let browser;
let url;

before(async () => {
  ({ server, url } = await startServer());
  browser = await startChromium(ARGUMENTS);
});

after(async () => {
  await browser?.close();
  server?.kill();
});

/** Returns the page's origin, which nodes must allow in `origins`. */
export const originOfPage = () => new URL(url).origin;

/** Stops the server, to simulate being offline. */
export async function endServer() {
  server.kill();
  await once(server, 'exit');
}

/**
 * Opens a panel of the playground and runs `work`. Unless `quiet` is false, it fails on any console
 * message, page error or request to another origin.
 */
export async function visit(address, work, { quiet = true, prepare, ...options } = {}) {
  const page = await browser.newPage(options);
  const said = [];
  page.on('console', (message) => said.push(message.text()));
  page.on('pageerror', (error) => said.push(String(error)));
  page.on('request', (request) => {
    const asked = request.url();
    if (!/^(?:data|blob):/.test(asked) && !asked.startsWith(url)) said.push(asked);
  });
  try {
    await prepare?.(page);
    await page.goto(`${url}#/${address}`);
    await page.locator('main > *').waitFor();
    const result = await work(page);
    if (quiet) assert.deepEqual(said, []);
    return result;
  } finally {
    await page.close();
  }
}

/** For each panel, waits until it shows results or has been running for a few redraws. */
const FILLED = {
  '': (page) =>
    page.waitForFunction(() => Number(document.querySelector('.rate').textContent) > 30),
  stampede: (page) => waitForText(page, '[data-count=queries]', /^[1-9]/),
  live: (page) => waitForText(page, '[data-count=evictions]', /^[\d,]{3,}$/),
  policies: (page) => waitForText(page, '.verdict', /^(?:Take|Stay)/),
  cluster: (page) => waitForText(page, '.log', /read: v[2-9]/),
  response: (page) => page.locator('.time-line').waitFor(),
  benchmarks: (page) => page.locator('.bars svg').first().waitFor(),
};

/** Resolves after three animation frames, when the page has redrawn and its observers have run. */
export const nextDrawing = (page) =>
  page.evaluate(async () => {
    for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  });

/** Resolves when a panel shows its results. */
export async function untilFilled(page, panel) {
  await FILLED[panel](page);
  await nextDrawing(page);
}

/** Emulates a light or dark system theme, and resolves when the page has switched to it. */
export async function preferColours(page, colorScheme) {
  await page.emulateMedia({ colorScheme });
  const hasFollowed = (isDark) => document.documentElement.matches('.dark') === isDark;
  await page.waitForFunction(hasFollowed, colorScheme === 'dark');
}

/** Asserts that axe finds no violations. Transitions are disabled, so it sees the final colours. */
export async function assertAccessible(page) {
  // The page's CSP blocks injected scripts, but not code evaluated through the DevTools protocol.
  const violations = await page.evaluate(async (source) => {
    if (window.axe === undefined) (0, eval)(source);
    const still = new CSSStyleSheet();
    still.replaceSync('*, ::before, ::after { transition: none !important }');
    document.adoptedStyleSheets.push(still);
    const { violations } = await window.axe.run(document);
    document.adoptedStyleSheets.pop();
    return violations.map(({ id, nodes }) => [id, ...nodes.map(({ html }) => html.slice(0, 160))]);
  }, AXE);
  assert.deepEqual(violations, []);
}

/** Asserts that the Tab key reaches every control. A group of radio buttons is one tab stop. */
export async function assertKeyboardReachesAll(page) {
  await page.evaluate(() => {
    const selector = 'a[href], button:enabled, input:enabled, select, textarea, summary';
    const controls = [...document.querySelectorAll(selector)].filter(
      (control) => control.checkVisibility() && control.tabIndex >= 0,
    );
    window.waiting = new Set(
      controls.filter((control) => control.type !== 'radio' || control.checked),
    );
    document.addEventListener('focusin', ({ target }) => window.waiting.delete(target));
    window.presses = window.waiting.size + 10;
  });
  const presses = await page.evaluate(() => window.presses);
  for (let pressed = 0; pressed < presses; pressed++) await page.keyboard.press('Tab');
  // Ignore controls that were removed or disabled meanwhile, as Cancel is at the end of a run.
  const missed = await page.evaluate(() =>
    [...window.waiting]
      .filter((control) => control.isConnected && !control.disabled)
      .map(({ outerHTML }) => outerHTML),
  );
  assert.deepEqual(missed, []);
}

/** Sets the slider called `name`, and fires its events as a user's input would. */
export async function slide(page, name, value) {
  await page.locator(`input[name="${name}"]`).fill(String(value));
}

/** Resolves when the text of the element matches `pattern`. */
export async function waitForText(page, selector, pattern) {
  const fits = ([selector, source]) =>
    new RegExp(source).test(document.querySelector(selector)?.textContent ?? '');
  await page.waitForFunction(fits, [selector, pattern.source]);
}
