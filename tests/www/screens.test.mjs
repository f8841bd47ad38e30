/**
 * Accessibility and layout of each playground panel, wide in light mode and narrow in dark mode:
 * axe, overflow and keyboard access. Screenshots must not be empty. SCREENS=write updates the
 * existing ones in docs/screens.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';

import { letTimePass } from '../lib/wait.mjs';
import {
  assertAccessible,
  assertKeyboardReachesAll,
  nextDrawing,
  preferColours,
  untilFilled,
  visit,
  waitForText,
} from './visit.mjs';

const FOLDER = new URL('../../docs/screens/', import.meta.url);
const PICTURE_BYTES_MIN = 10_000;

const isWritten = process.env.SCREENS === 'write';

/** With SCREENS=write, lets a panel run for `ms`, so that its screenshot shows more activity. */
const draw = (ms) => letTimePass(isWritten ? ms : 0);

const press = (page, name) => page.getByRole('button', { name, exact: true }).click();

/** The steps that prepare each panel for its screenshot. */
const ACTS = {
  start: (page) => Promise.all([untilFilled(page, ''), draw(5_000)]),
  stampede: (page) => untilFilled(page, 'stampede'),
  live: (page) => Promise.all([untilFilled(page, 'live'), draw(2_000)]),
  policies: (page) => untilFilled(page, 'policies'),
  cluster: async (page) => {
    await Promise.all([untilFilled(page, 'cluster'), draw(4_000)]);
    await press(page, 'Cut off b');
    await press(page, 'Kill c');
    await Promise.all([waitForText(page, '.nodes tbody', /stopped/), draw(2_500)]);
  },
  response: (page) => untilFilled(page, 'response'),
  benchmarks: async (page) => {
    if (!isWritten) await page.getByLabel('Entries', { exact: true }).selectOption('1000');
    await page.getByText('7 rounds;').waitFor();
  },
};

/** Checks a screenshot's size. With SCREENS=write, it replaces the file if that exists. */
async function keep(picture, name) {
  assert.ok(picture.length >= PICTURE_BYTES_MIN, `${name}: ${picture.length} bytes`);
  const file = new URL(`${name}.png`, FOLDER);
  if (isWritten && existsSync(file)) await writeFile(file, picture);
}

/** Returns the text of the elements that are too narrow for it. Runs in the page. */
const cutOff = (elements) =>
  elements.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.textContent);

async function assertFitsAllWidths(page) {
  for (const width of [2560, 768, 320, 1280]) {
    await page.setViewportSize({ width, height: 900 });
    const content = await page.evaluate(() => document.documentElement.scrollWidth);
    assert.ok(content <= width, `${content} at ${width}`);
    assert.deepEqual(await page.$$eval('nav, pre, td:has(button)', cutOff), [], `at ${width}`);
  }
}

for (const [panel, act] of Object.entries(ACTS)) {
  test(`${panel}: axe finds nothing, 320 to 2560 pixels fit, the keyboard reaches all`, async () => {
    const work = async (page) => {
      await act(page);
      for (const [name, colorScheme, width, height] of [
        ['light', 'light', 1280, 900],
        ['dark-narrow', 'dark', 390, 844],
      ]) {
        await preferColours(page, colorScheme);
        await page.setViewportSize({ width, height });
        await Promise.all([nextDrawing(page), draw(700)]);
        await assertAccessible(page);
        await page.evaluate(() => scrollTo(0, 0));
        await keep(await page.screenshot(), `${panel}-${name}`);
        if (panel === 'live') {
          await page.locator('.places').scrollIntoViewIfNeeded();
          await keep(await page.locator('.places').screenshot(), `places-${name}`);
        }
      }
      await assertFitsAllWidths(page);
      await assertKeyboardReachesAll(page);
    };
    const options = {
      bypassCSP: true,
      colorScheme: 'light',
      viewport: { width: 1280, height: 900 },
    };
    await visit(panel === 'start' ? '' : panel, work, options);
  });
}
