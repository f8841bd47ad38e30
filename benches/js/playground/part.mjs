/** Measures the playground's CPU time until it is interactive, and with a million entries. */
import { startChromium } from '../../../tests/lib/browsers/browsers.mjs';
import {
  chooseMillion,
  fillMillion,
  listMillion,
} from '../../../tests/lib/browsers/playground-million.mjs';
import { startServer } from '../../../tests/lib/browsers/playground-server.mjs';
import { printHead, printTable } from '../lib/report.mjs';
import { median, spread } from '../lib/statistics.mjs';
import { trace } from './trace.mjs';

const ABOUT = `Milliseconds that the threads of Chromium ran, by its tracing, in pages that have nothing kept;
the median of the rounds, and the least and greatest.`;

/** The measurements, with their labels in the table. */
const FIGURES = {
  interactive: 'all threads, until the first panel answers',
  task: 'a million entries: the longest task of the page',
  frame: 'a million entries: 95 % of the frames',
};
/** The number of frames that are measured after the cache is filled. */
const FRAMES = 300;

/** Loads and fills the playground in www/dist, and returns the report of its CPU times. */
export async function runPlayground({ rounds, onProgress, journal }) {
  printHead('playground', ABOUT);
  const measured = journal.find(['playground']) ?? [];
  const { server, url } = await startServer();
  let browser;
  try {
    browser = await startChromium();
    while (measured.length < rounds) {
      onProgress(`round ${measured.length + 1} of ${rounds} in the playground`);
      const first = await inPage(browser, (page) => watchLoad(page, url));
      measured.push({ ...first, ...(await inPage(browser, (page) => watchMillion(page, url))) });
      journal.add(['playground'], measured);
    }
    onProgress('');
    const tables = [printFigures(measured)];
    return { about: ABOUT, tables, versions: { Chromium: browser.version() } };
  } finally {
    server.kill();
    await browser?.close();
  }
}

function printFigures(measured) {
  const rows = Object.entries(FIGURES).map(([figure, name]) => {
    const times = measured.map((round) => round[figure]);
    const { least, greatest } = spread(times);
    const range = `${least.toFixed(1)}-${greatest.toFixed(1)}`;
    return [name, median(times).toFixed(1), range];
  });
  return printTable(['work', 'ms', 'least-most'], rows);
}

/** Runs `act` in a new page with its own context, so it has no cache and no service worker. */
async function inPage(browser, act) {
  const page = await browser.newPage();
  try {
    return await act(page);
  } finally {
    await page.close();
  }
}

async function watchLoad(page, url) {
  const end = await trace(page);
  await page.goto(`${url}#/`);
  await page.waitForFunction(() => performance.getEntriesByName('interactive').length > 0);
  return { interactive: (await end()).untilMark('interactive') };
}

async function watchMillion(page, url) {
  const mark = (name) => page.evaluate((name) => void performance.mark(name), name);
  await page.goto(`${url}#/live`);
  await page.locator('live-panel').waitFor();
  const end = await trace(page);
  await mark('settings');
  await chooseMillion(page);
  await fillMillion(page);
  await mark('filled');
  await listMillion(page);
  await page.evaluate(async (count) => {
    for (let frame = 0; frame < count; frame++) await new Promise(requestAnimationFrame);
  }, FRAMES);
  await mark('watched');
  const traced = await end();
  const [task] = traced.tasksBetween('settings', 'watched');
  const frames = traced.framesBetween('filled', 'watched');
  return { task, frame: frames[Math.floor(frames.length / 20)] };
}
