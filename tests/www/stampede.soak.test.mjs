/** The stampede panel. Its time is simulated, so the tests step through it second by second. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { slide, untilFilled, visit } from './visit.mjs';

const KEYS = 2;

/**
 * Replaces the panel's interval with `window.pass(seconds)`, which resolves with the number of
 * orders that the worker ran.
 */
function takeOverTime() {
  const intervals = [];
  window.setInterval = (work) => intervals.push(work);
  let answer;
  const { postMessage } = Worker.prototype;
  Worker.prototype.postMessage = function (order) {
    answer = new Promise((resolve) => this.addEventListener('message', resolve, { once: true }));
    postMessage.call(this, order);
  };
  window.pass = async (seconds) => {
    let orders = 0;
    for (let second = 0; second < seconds; second++) {
      answer = undefined;
      intervals.forEach((work) => work());
      if (await answer) orders++;
    }
    return orders;
  };
}

/** Opens the panel with reduced motion, so that each redraw simulates one second. */
function withPanel(work) {
  const prepare = (page) => page.addInitScript(takeOverTime);
  const filled = async (page) => {
    await untilFilled(page, 'stampede');
    await work(page);
  };
  return visit('stampede', filled, { prepare, reducedMotion: 'reduce' });
}

const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
const pass = (page, seconds) => page.evaluate((seconds) => window.pass(seconds), seconds);

/** Returns the figures of each lane; the age of the oldest answer is in seconds. */
async function figures(page) {
  const [byHand, shared, stale] = await page.$$eval('.lane', (lanes) =>
    lanes.map((lane) => {
      const [queries, slow, failed, age] = [...lane.querySelectorAll('dd')].map(({ textContent }) =>
        parseFloat(textContent.replaceAll(',', '')),
      );
      return { queries, slow, failed, age };
    }),
  );
  return { byHand, shared, stale };
}

test('get and set stampede, getOrSet queries once per key, and stale windows avoid waits', () =>
  withPanel(async (page) => {
    const { byHand, shared, stale } = await figures(page);
    // A key is loaded every 5.25 s, which is five or six times in half a minute.
    for (const lane of [shared, stale]) {
      assert.ok(lane.queries >= 5 * KEYS && lane.queries <= 6 * KEYS, `${lane.queries}`);
      assert.equal(lane.failed, 0);
    }
    assert.ok(byHand.queries > 4 * shared.queries, `${byHand.queries}`);
    assert.ok(byHand.failed > 0 && byHand.slow > shared.slow);
    assert.ok(shared.slow > 0);
    assert.equal(stale.slow, 0);
    assert.ok(byHand.age <= 5 && shared.age <= 5 && stale.age > 5 && stale.age < 6);
    assert.match(await page.textContent('.lead'), /databases and the\s+clock are simulated/);
  }));

test('the tables add up to the figures, and the code has the options that differ', () =>
  withPanel(async (page) => {
    const lanes = Object.values(await figures(page));
    for (const [at, { queries, slow, failed }] of lanes.entries()) {
      const lane = page.locator('.lane').nth(at);
      await lane.getByText('Show as a table').click();
      await lane.getByRole('rowheader', { name: '25–30' }).waitFor();
      const column = async (number) =>
        (await lane.locator(`tbody td:nth-child(${number})`).allTextContents()).map(Number);
      const total = async (number) => (await column(number)).reduce((sum, one) => sum + one);
      assert.deepEqual([await total(3), await total(4), await total(5)], [queries, slow, failed]);
      assert.equal(Math.max(...(await column(2))) > KEYS, at === 0, 'more queries than keys');
    }
    const code = await page.locator('.lane pre').allTextContents();
    const lanesWith = (text) => code.map((one) => one.includes(text));
    assert.deepEqual(lanesWith("defaultTtl: '5s'"), [true, true, true]);
    assert.deepEqual(lanesWith('continueAfterTimeout: true'), [false, true, true]);
    assert.deepEqual(lanesWith('staleIfError'), [false, false, true]);
  }));

test('expiring the keys costs getOrSet one query for each, and many by hand', () =>
  withPanel(async (page) => {
    // No entry lives until its TTL ends, so each load is one that the button has caused.
    for (let round = 0; round < 12; round++) {
      await press(page, 'Expire the hot keys');
      await pass(page, 3);
    }
    const { byHand, shared, stale } = await figures(page);
    assert.deepEqual([shared.queries, stale.queries], [10 * KEYS, 10 * KEYS]);
    assert.ok(byHand.queries > 4 * shared.queries, `${byHand.queries}`);
    assert.equal(stale.slow, 0);
  }));

test('a slow database fails no request with stale windows, and getOrSet keeps its late rows', () =>
  withPanel(async (page) => {
    await press(page, 'Slow database');
    await pass(page, 40);
    const { byHand, shared, stale } = await figures(page);
    assert.ok(byHand.failed > shared.failed && shared.failed > 0);
    // A key is loaded every 7.5 s, although each load outlasts its first caller.
    assert.deepEqual([shared.queries, stale.queries], [4 * KEYS, 4 * KEYS]);
    assert.deepEqual([stale.slow, stale.failed], [0, 0]);
  }));

test('while the database is down, stale windows answer until they end, and all lanes recover', () =>
  withPanel(async (page) => {
    await press(page, 'Database down');
    await pass(page, 50);
    const down = await figures(page);
    for (const lane of [down.byHand, down.shared]) {
      assert.ok(Math.abs(lane.failed - 6_000) < 50, `${lane.failed} of 6,000 requests`);
      assert.equal(lane.age, NaN);
    }
    assert.equal(down.stale.failed, 0);
    assert.ok(down.stale.age >= 50 && down.stale.age <= 56, `${down.stale.age}`);
    await pass(page, 20);
    assert.ok((await figures(page)).stale.failed > 0);
    await press(page, 'Database down');
    await pass(page, 40);
    const { byHand, shared, stale } = await figures(page);
    assert.deepEqual([shared.failed, stale.failed, stale.slow], [0, 0, 0]);
    assert.ok(byHand.age <= 5);
  }));

test('with the sliders at a low request rate and fast queries, no request is slow', () =>
  withPanel(async (page) => {
    await slide(page, 'rate', 0);
    await slide(page, 'query', 50);
    assert.deepEqual(await page.locator('output').allTextContents(), ['10', '50 ms']);
    await pass(page, 40);
    const { byHand, shared } = await figures(page);
    assert.deepEqual([byHand.slow, byHand.failed], [0, 0]);
    assert.equal(byHand.queries, shared.queries);
  }));

test('no time passes in a hidden page or in a pause, and leaving ends the worker', () =>
  withPanel(async (page) => {
    const hide = (value) =>
      page.evaluate((value) => {
        Object.defineProperty(document, 'hidden', { value, configurable: true });
      }, value);
    await hide(true);
    assert.equal(await pass(page, 3), 0);
    await hide(false);
    assert.equal(await pass(page, 3), 3);
    await press(page, 'Pause');
    assert.equal(await pass(page, 3), 0);
    const ended = new Promise((resolve) => page.workers()[0].once('close', resolve));
    await page.getByRole('link', { name: 'tidecache' }).click();
    await ended;
    await page.getByRole('link', { name: 'See it stop a stampede' }).click();
    await untilFilled(page, 'stampede');
  }));

test('on a phone the buttons cover no lane, and the labels and keywords are all there', () =>
  withPanel(async (page) => {
    await page.setViewportSize({ width: 390, height: 664 });
    const buttons = await page.locator('.incidents').boundingBox();
    const lanes = await page.locator('.lanes').boundingBox();
    assert.ok(buttons.y + buttons.height <= lanes.y);
    assert.equal(await page.getByText('slow requests').count(), 3);
    const keywords = await page.locator('.lane .keyword').allTextContents();
    for (const word of ['function', 'let', 'if', 'return'])
      assert.ok(keywords.includes(word), word);
  }));
