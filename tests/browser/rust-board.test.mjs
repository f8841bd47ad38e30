/** examples/board in Chromium, as `cargo xtask demo --board` serves it. Its step compiles it. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { inRoot } from '../lib/projects/project.mjs';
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

/** Waits until all three programs show this. */
const allShow = (text) =>
  Promise.all(Object.keys(AUTHORS).map((name) => page.frame(name).getByText(text).waitFor()));

/** Has each program write a note, and waits until all show it. */
async function writeInTurn(when) {
  for (const [name, author] of Object.entries(AUTHORS)) {
    const text = `Fog ${when}, says ${name} ⚓`;
    await page.frame(name).getByLabel('Note').fill(text);
    await page.frame(name).getByRole('button', { name: 'Write' }).click();
    await allShow(text);
    await allShow(`Written by ${author}`);
  }
}

/** Presses the button of a node, and waits until it offers the opposite. */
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
  await writeInTurn('at dawn');
});

test('the pages and the server go on when a node is killed', async () => {
  await press('Kill b', 'Start b');
  await writeInTurn('at noon');
  for (const name of Object.keys(AUTHORS)) {
    await page.frame(name).locator('#error:empty').waitFor({ state: 'attached' });
  }
});

test('the Rust page tries a dead node more and more rarely', async () => {
  // A dead node issues no tickets, and without one the page would open no socket.
  await page.route('**/tickets/b', (route) => route.fulfill({ json: 'ticket-of-before' }));
  const ms = await pauseBeforeFailure(page.frame('rust'), 4);
  await page.unrouteAll({ behavior: 'wait' });
  assert.ok(ms >= 1_500, `${ms} ms`);
});

test('the board says why it fails without two nodes, and recovers with them', async () => {
  await press('Kill c', 'Start c');
  await allShow(/\d of 2 nodes|needs 2 nodes/);
  await press('Start b', 'Kill b');
  await press('Start c', 'Kill c');
  // The note may be lost with two of its three replicas.
  await allShow(/Fog at noon|No note yet/);
  await writeInTurn('at dusk');
  assert.deepEqual(thrown, []);
});

test('the board fits narrow and wide screens', async () => {
  for (const width of [320, 800, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
  }
});
