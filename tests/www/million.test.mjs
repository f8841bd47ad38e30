/**
 * Tests that the live cache panel stays usable with a million entries. `bench --only playground`
 * measures the times.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { chooseMillion, fillMillion, listMillion } from '../lib/browsers/playground-million.mjs';
import { visit } from './visit.mjs';

const ROWS = 12;

/** Runs in the page, and records each entry count that it displays. */
function keepCounts() {
  const count = document.querySelector('[data-count=items]');
  window.counts = [];
  const keep = () => window.counts.push(Number(count.textContent.replaceAll(',', '')));
  const changes = { childList: true, characterData: true, subtree: true };
  new MutationObserver(keep).observe(count, changes);
}

test('a million entries: the page draws while filling, and scrolls to the last', async () => {
  await visit('live', async (page) => {
    await chooseMillion(page);
    await page.evaluate(keepCounts);
    await fillMillion(page);
    const counts = await page.evaluate(() => window.counts);
    assert.ok(
      counts.some((count) => count > 100_000 && count < 1_000_000),
      `it showed ${counts.join(', ')}`,
    );
    await listMillion(page);
    assert.equal(await page.locator('.window tbody tr').count(), ROWS);
    await page.locator('.window').evaluate((element) => (element.scrollTop = element.scrollHeight));
    await page.waitForFunction(() => {
      const keys = [...document.querySelectorAll('.window tr:not([hidden]) td:first-child')];
      return Number(keys.at(-1)?.textContent.slice(5)) > 900_000;
    });
  });
});
