/**
 * Fills the playground's live panel with a million entries, for its test and for `bench --only
 * playground`.
 */

/** Sets the controls to a capacity of a million entries and a long TTL. */
export async function chooseMillion(page) {
  await page.getByLabel('Eviction policy').selectOption('lru');
  for (const [name, value] of Object.entries({ keys: 100, size: 100, ttl: 9 })) {
    await page.locator(`input[name="${name}"]`).fill(String(value));
  }
}

/** Presses the button that fills the cache; resolves when the page has counted a million. */
export async function fillMillion(page) {
  await page.getByRole('button', { name: 'Fill the cache' }).click();
  await page.waitForFunction(
    () => document.querySelector('[data-count=items]').textContent === '1,000,000',
  );
}

/** Resolves when the table lists all million entries. */
export const listMillion = (page) => page.getByText('1,000,000 listed').waitFor();
