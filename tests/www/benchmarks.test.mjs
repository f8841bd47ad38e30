/** Tests of the playground's benchmarks panel: results, their spread, and cancelling a run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { visit, waitForText } from './visit.mjs';

test('a change of Entries starts a run, whose bars, numbers and ratios agree', async () => {
  await visit('benchmarks', async (page) => {
    await waitForText(page, '.bars .number', /ns/);
    // The page is read in the task of the change, before the new run can answer.
    const left = await page.getByLabel('Entries', { exact: true }).evaluate((select) => {
      select.value = '1000';
      select.dispatchEvent(new Event('input', { bubbles: true }));
      return [...document.querySelectorAll('.bars .number, td')].map((one) => one.textContent);
    });
    assert.equal(left.join(''), '');
    await waitForText(page, '.told', /^7 rounds; 1,000 entries\.$/);
    const rows = await page.$$eval('tbody tr', (all) =>
      all.map(({ cells }) => [...cells].map(({ textContent }) => textContent)),
    );
    const labels = await page.locator('.bars .number').allTextContents();
    const widths = await page.$$eval('.bars rect', (all) => all.map((one) => one.getBBox().width));
    assert.equal(rows.length, 9);
    rows.forEach(([name, time, spread, ratio], at) => {
      const peer = at - (at % 3) + 2;
      assert.match(spread, /^[\d.]+ to [\d.]+$/, name);
      assert.equal(labels[at], at === peer ? `${time} ns` : `${time} ns, ${ratio} × as fast`);
      if (at === peer) return;
      assert.equal(ratio, (rows[peer][1] / time).toFixed(2), name);
      assert.ok(Math.abs(widths[peer] / widths[at] - ratio) < 0.01, name);
    });
  });
});

test('a run can be cancelled', async () => {
  await visit('benchmarks', async (page) => {
    await page.getByRole('button', { name: 'Run' }).click();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await waitForText(page, '.told', /^Cancelled\.$/);
  });
});
