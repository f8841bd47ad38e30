/** Tests that the playground works offline: its service worker serves every panel. */
import { test } from 'node:test';

import { untilInPage } from '../lib/browsers/page-waits.mjs';
import { endServer, visit } from './visit.mjs';

test('once loaded, every panel works without its server', async () => {
  await visit('', async (page) => {
    await untilInPage(page, async () => {
      return (await navigator.serviceWorker.ready).active.state === 'activated';
    });
    await endServer();
    const panels = ['', 'stampede', 'live', 'policies', 'cluster', 'response', 'benchmarks'];
    for (const panel of panels) {
      await page.goto('about:blank');
      await page.goBack();
      await page.evaluate((panel) => (location.hash = `#/${panel}`), panel);
      await page.locator(`${panel === '' ? 'start' : panel}-panel`).waitFor();
    }
    await page.reload();
    await page.locator('benchmarks-panel').waitFor();
  });
});
