/** How much work the page makes: before it can be used, and with a million entries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { trace } from './trace.mjs';
import { slide, visit } from './visit.mjs';

const INTERACTIVE_MS_MAX = 300;
const TASK_MS_MAX = 50;
const FRAME_MS_MAX = 20;
/** Frames that are looked at once all entries are there. */
const FRAMES = 300;
const LOADS = 5;

test('the page is interactive after at most 300 ms of work, with nothing kept', async (context) => {
  const loads = [];
  for (let load = 0; load < LOADS; load++) {
    let end;
    const prepare = async (page) => {
      end = await trace(page);
    };
    // A page of its own has a context of its own: no cache, no service worker.
    const work = async (page) => {
      await page.waitForFunction(() => performance.getEntriesByName('interactive').length > 0);
      loads.push((await end()).untilMark('interactive'));
      // It is what it says: the first screen stands, and its button answers.
      await page.getByRole('button', { name: 'Pause' }).click();
      assert.equal(await page.getAttribute('.pause', 'aria-pressed'), 'true');
    };
    await visit('', work, { prepare });
  }
  const told = loads.map(
    ({ all, main, passed }) =>
      `${all.toFixed(0)} ms of work, ${main.toFixed(0)} of them the page's own thread,` +
      ` in ${passed.toFixed(0)} ms`,
  );
  context.diagnostic(`interactive after ${told.join('; ')}`);
  assert.ok(loads.every(({ main }) => main > 0));
  // The least: the browser's own chores and busy neighbours only add to what the page makes.
  const least = Math.min(...loads.map(({ all }) => all));
  assert.ok(least <= INTERACTIVE_MS_MAX, `${least} ms of work`);
});

/** Resolves with how long the page's frames took; the longest last. */
const watchFrames = (page) =>
  page.evaluate(
    (count) =>
      new Promise((resolve) => {
        const frames = [];
        let last = performance.now();
        const frame = (now) => {
          frames.push(now - last);
          last = now;
          if (frames.length < count) requestAnimationFrame(frame);
          else resolve(frames.sort((left, right) => left - right));
        };
        requestAnimationFrame(frame);
      }),
    FRAMES,
  );

/** Fills the panel with a million entries and watches it; resolves with the longest task. */
async function watchMillion(context) {
  const mark = (page, name) => page.evaluate((name) => void performance.mark(name), name);
  let longest;
  await visit('live', async (page) => {
    page.setDefaultTimeout(60_000);
    await page.evaluate(() => {
      window.long = [];
      const observer = new PerformanceObserver((list) => window.long.push(...list.getEntries()));
      observer.observe({ type: 'longtask' });
    });
    const end = await trace(page);
    await mark(page, 'settings');
    await page.getByLabel('Eviction policy').selectOption('lru');
    await slide(page, 'keys', 100);
    await slide(page, 'size', 100);
    await slide(page, 'ttl', 9);
    await page.getByRole('button', { name: 'Fill the cache' }).click();
    await page.waitForFunction(
      () => document.querySelector('[data-count=items]').textContent === '1,000,000',
      undefined,
      { timeout: 60_000 },
    );
    await mark(page, 'filled');
    await page.getByText('1,000,000 listed').waitFor({ timeout: 60_000 });
    const frames = await watchFrames(page);
    await mark(page, 'watched');
    const traced = await end();
    const tasks = traced.tasksBetween('settings', 'watched');
    const [filling] = traced.tasksBetween('settings', 'filled');
    const work = traced.framesBetween('filled', 'watched');
    const most = work[Math.floor(work.length / 20)];
    const long = await page.evaluate(() => window.long.map(({ duration }) => duration));
    context.diagnostic(
      `the longest task while it fills is ${filling.toFixed(1)} ms of work, of all ` +
        `${tasks[0].toFixed(1)}; 95 % of frames are at most ${most.toFixed(1)} ms of work`,
    );
    context.diagnostic(
      `by the clock ${long.length} tasks are over 50 ms, the longest ${Math.max(0, ...long)} ms; ` +
        `95 % of ${FRAMES} frames are within ${frames[Math.floor(0.95 * FRAMES)].toFixed(1)} ms`,
    );
    [longest] = tasks;
    assert.ok(most <= FRAME_MS_MAX, `${most} ms of work for a frame`);
    const window = page.locator('.window');
    await window.evaluate((element) => (element.scrollTop = element.scrollHeight));
    await page.waitForFunction(() => {
      const keys = [...document.querySelectorAll('.window tr:not([hidden]) td:first-child')];
      return Number(keys.at(-1)?.textContent.slice(5)) > 900_000;
    });
  });
  return longest;
}

test('a million entries: no task is long, frames short, the last is reached', async (context) => {
  // Where no processor is free, the page's own thread does the work of the collector's helpers, and
  // is looked at once more. What the page makes long is long each time.
  let longest = await watchMillion(context);
  if (longest > TASK_MS_MAX) longest = await watchMillion(context);
  assert.ok(longest <= TASK_MS_MAX, `${longest} ms of work in one task`);
});
