/** Runs the benchmarks of the `sync` part in Chromium. */
import { openChromium } from '../lib/chromium.mjs';
import { printHead } from '../lib/report.mjs';
import { ABOUT, ROWS, runRows } from '../sync/part.mjs';

/** Runs the first three rows of `sync` in Chromium pages. */
export async function runBrowser(options) {
  printHead('browser', `${ABOUT} By the clock, in Chromium.`);
  const chromium = await openChromium(options.folder, options.before);
  try {
    const report = await runRows(Object.entries(ROWS).slice(0, 3), {
      ...options,
      part: 'browser',
      urlOf: (folder, file) => `/${folder === options.before ? 'before' : 'package'}/${file}`,
      rival: '/lru-cache.js',
      run: chromium.measure,
    });
    return { ...report, versions: { ...report.versions, Chromium: chromium.version } };
  } finally {
    await chromium.close();
  }
}
