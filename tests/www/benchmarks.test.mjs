/** Tests of the playground's benchmarks panel: results, their spread, and cancelling a run. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { visit, waitForText } from './visit.mjs';

test('a run shows the time and spread of each benchmark case for each cache', async () => {
  await visit('benchmarks', async (page) => {
    await page.getByLabel('Entries', { exact: true }).selectOption('1000');
    await page.getByRole('button', { name: 'Run' }).click();
    await page.getByText('7 rounds;').waitFor();
    const table = page.getByRole('table', { name: 'Nanoseconds an operation' });
    const rows = await table.locator('tbody tr').allInnerTexts();
    assert.equal(rows.length, 9);
    for (const row of rows) assert.match(row, /^(?:tidecache|lru-cache).*\t\d+\t\d+ to \d+\t/);
    assert.equal(await page.locator('.bars svg').count(), 3);
  });
});

test('a run can be cancelled', async () => {
  await visit('benchmarks', async (page) => {
    await page.getByRole('button', { name: 'Run' }).click();
    await page.getByRole('button', { name: 'Cancel' }).click();
    await waitForText(page, '.told', /^Cancelled\.$/);
  });
});
