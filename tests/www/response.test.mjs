/** Tests of the playground's "Explain a response" panel, whose verdicts come from a real cache. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { slide, visit, waitForText } from './visit.mjs';

const says = (page, pattern) => page.locator('.verdict').filter({ hasText: pattern }).waitFor();

test('a response is fresh, then served stale, then revalidated, as time passes', async () => {
  await visit('response', async (page) => {
    await slide(page, 'later', 10);
    await says(page, /^Served from the cache, fresh/);
    await waitForText(page, '.status', /^200\nCache-Status: tidecache;hit;ttl=59\d/);
    // 725 seconds is past `max-age` (ten minutes), but within `stale-while-revalidate` (five more).
    await page.locator('[name=later]').evaluate((field) => {
      field.step = 'any';
      field.value = String((100 * Math.log(725)) / Math.log(31_536_000));
      field.dispatchEvent(new Event('input', { bubbles: true }));
    });
    await says(page, /^Served from the cache, stale/);
    await slide(page, 'later', 60);
    await says(page, /asked whether it has changed. It has not/);
    await waitForText(page, '.asked', /if-none-match: "tide-7"/);
    const rows = await page.locator('response-panel tbody tr').allTextContents();
    assert.deepEqual(rows.slice(0, 3), [
      'fresh0 seconds10 minutes',
      'stale-while-revalidate10 minutes15 minutes',
      'stale-if-error10 minutes1 day',
    ]);
  });
});

test('a stale response is served for a server that is down, within its window only', async () => {
  await visit('response', async (page) => {
    await slide(page, 'later', 60);
    await page.getByLabel('The server is down by then').check();
    await says(page, /^Served from the cache, stale/);
    await page.getByLabel('Response', { exact: true }).fill('200 OK\nCache-Control: no-store');
    await says(page, /the request fails/);
    await waitForText(page, '.status', /^no answer$/);
  });
});

test('the page says why a response is not stored, with the RFC section', async () => {
  await visit('response', async (page) => {
    await page.getByLabel('Example').selectOption('Must not be stored');
    await says(page, /^Sent to the server/);
    await waitForText(page, '.reasons', /refused: .*no-store.*\d\.\d/);
  });
});

test('the error for an invalid header line quotes that line', async () => {
  await visit('response', async (page) => {
    await page.getByLabel('Response', { exact: true }).fill('200 OK\nwhat is this');
    await page.getByText('a header line is "Name: value", not "what is this"').waitFor();
  });
});

test('the timeline labels the end of each window, and keeps short windows visible', async () => {
  await visit('response', async (page) => {
    await page.locator('.time-line').waitFor();
    const marks = await page.locator('.time-line text').allTextContents();
    assert.deepEqual(marks, ['0', '10 minutes', '15 minutes', '1 day']);
    const width = await page.evaluate(() => document.querySelector('rect.fresh').getBBox().width);
    assert.ok(width > 100, `${width} pixels`);
  });
});
