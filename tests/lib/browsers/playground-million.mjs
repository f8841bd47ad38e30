/** Brings the live panel to a million entries, for its test and for `bench --only playground`. */

/** Makes room for a million entries that live long. */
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

/** Resolves when the table lists them all. */
export const listMillion = (page) => page.getByText('1,000,000 listed').waitFor();
