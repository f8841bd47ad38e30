/** Measures the first `get` after the import, which is mostly WebAssembly compile time. */
import { fileURLToPath } from 'node:url';

import { openChromium } from '../lib/chromium.mjs';
import { figure, printHead, printTable } from '../lib/report.mjs';
import { runNode } from '../lib/rounds.mjs';
import { median } from '../lib/statistics.mjs';

const ABOUT = `Milliseconds by the clock from the end of the import to the answer of the first awaited get, a
process of Node or a page of Chromium for each; the median.`;

/** Starts the package in Node and in Chromium and returns how long that took. */
export async function runStartup({ rounds, environment, folder, onProgress, journal, quick }) {
  printHead('startup', ABOUT);
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  const count = quick ? rounds : 4 * rounds;
  const rows = [];
  const measure = async (name, start) => {
    const times = journal.find(['startup', name]) ?? [];
    while (times.length < count) {
      onProgress(`start ${times.length + 1} of ${count} in ${name}`);
      times.push(await start());
    }
    journal.add(['startup', name], times);
    rows.push([name, figure(median(times))]);
  };
  await measure('Node', () => runNode(script, {}, environment));
  const chromium = await openChromium(folder);
  try {
    await measure('Chromium', chromium.start);
  } finally {
    await chromium.close();
  }
  onProgress('');
  const tables = [printTable(['First `get` in', 'ms'], rows)];
  return { tables, versions: { Chromium: chromium.version } };
}
