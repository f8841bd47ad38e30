/**
 * examples/board in Chromium, as `cargo xtask demo --board` serves it. The test's xtask step builds
 * it.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { inRoot } from '../lib/projects/project.mjs';
import { watchingPauses } from '../lib/time/leases.mjs';
import { until } from '../lib/wait.mjs';
import { pauseBeforeFailure, recordFailedSockets } from './lib/failed-sockets.mjs';

const AUTHORS = {
  rust: 'the Rust page',
  javascript: 'the JavaScript page',
  server: 'the axum server',
};

const demo = spawn(process.execPath, [inRoot('examples/board/main.mjs'), '0'], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
const [line] = await once(createInterface(demo.stdout), 'line');
const browser = await startChromium();
after(async () => {
  await browser.close();
  demo.kill();
});

const page = await browser.newPage();
const thrown = [];
page.on('pageerror', (error) => thrown.push(String(error)));
await page.addInitScript(recordFailedSockets);
await page.goto(/http:\/\/\S+/.exec(line)[0]);

/** Waits until the frames of all three programs show `text`. */
const allShow = (text) =>
  Promise.all(Object.keys(AUTHORS).map((name) => page.frame(name).getByText(text).waitFor()));

const TOO_FEW_NODES = /\d of 2 nodes|needs 2 nodes/;

/** The time of day, such as `at noon`, in the last board message that all programs have shown. */
let lastWritten;

/** Resolves with what a program shows: its `text`, `author` and `error`. */
const shownBy = (name) =>
  page.frame(name).evaluate(() => {
    const ids = ['text', 'author', 'error'];
    return Object.fromEntries(ids.map((id) => [id, document.getElementById(id).textContent]));
  });

/** Runs `work(hasPaused)`, and measures the pauses of this process, the browser and the site. */
const watching = (work) =>
  watchingPauses(() => page.evaluate(async () => (await fetch('/nodes')).text()), work);

/** The error of a read replaces the text, and the error of a write does not. */
const hasFailedWrite = ({ text, error }) => text !== '' && TOO_FEW_NODES.test(error);

/**
 * Has each program write a note, and waits until all show it. The board has the default timeout of
 * a second, so after a pause the writer may show an error instead.
 */
async function writeInTurn(when, hasPaused) {
  for (const [name, author] of Object.entries(AUTHORS)) {
    const text = `Fog ${when}, says ${name} ⚓`;
    await page.frame(name).getByLabel('Note').fill(text);
    await page.frame(name).getByRole('button', { name: 'Write' }).click();
    const hasNote = (shown) => shown.text === text && shown.author === `Written by ${author}`;
    await until(`all show "${text}"`, async () => {
      const all = await Promise.all(Object.keys(AUTHORS).map(shownBy));
      if (!all.every(hasNote)) return hasFailedWrite(await shownBy(name)) && hasPaused();
      lastWritten = when;
      return true;
    });
  }
}

/** Clicks the button `name` of a node, and waits until the button `opposite` appears. */
async function press(name, opposite) {
  await page.getByRole('button', { name }).click();
  await page.getByRole('button', { name: opposite }).waitFor();
}

test('the site gives tickets only after the login, and only for the ids of its nodes', async () => {
  const ask = (id) => page.request.post(new URL(`/tickets/${id}`, page.url()).href);
  assert.equal((await ask('a')).status(), 403);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('button', { name: 'Kill c' }).waitFor();
  await page.waitForLoadState();
  assert.match(await (await ask('a')).json(), /^ticket-/);
  const [node] = await page.evaluate(async () => (await fetch('/nodes')).json());
  assert.deepEqual(Object.keys(node), ['id', 'address']);
  for (const id of ['d', '', 'constructor', encodeURIComponent(node.address)]) {
    assert.equal((await ask(id)).status(), 404, id);
  }
});

test('a Rust page, a JavaScript page and an axum server see what the others write', async () => {
  await allShow('No note yet');
  await watching((hasPaused) => writeInTurn('at dawn', hasPaused));
});

test('the pages and the server go on when a node is killed', async () => {
  await press('Kill b', 'Start b');
  await watching(async (hasPaused) => {
    await writeInTurn('at noon', hasPaused);
    for (const name of Object.keys(AUTHORS)) {
      await until(`${name} shows no error`, async () => {
        const shown = await shownBy(name);
        return shown.error === '' || (hasFailedWrite(shown) && hasPaused());
      });
    }
  });
});

test('the Rust page retries a dead node with growing pauses', async () => {
  // A dead node issues no tickets, and without one the page would open no socket.
  await page.route('**/tickets/b', (route) => route.fulfill({ json: 'ticket-of-before' }));
  const ms = await pauseBeforeFailure(page.frame('rust'), 4);
  await page.unrouteAll({ behavior: 'wait' });
  assert.ok(ms >= 1_500, `${ms} ms`);
});

test('the board says why it fails without two nodes, and recovers with them', async () => {
  await press('Kill c', 'Start c');
  await allShow(TOO_FEW_NODES);
  await press('Start b', 'Kill b');
  await press('Start c', 'Kill c');
  // The board's message may be lost, since two of its three replicas were killed.
  await allShow(lastWritten === 'at noon' ? /Fog at noon|No note yet/ : /Fog at|No note yet/);
  await watching((hasPaused) => writeInTurn('at dusk', hasPaused));
  assert.deepEqual(thrown, []);
});

test('the board fits narrow and wide screens', async () => {
  for (const width of [320, 800, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
  }
});
