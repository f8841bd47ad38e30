/** Runs the NATS and Valkey examples, with their pages in Chromium alongside their programs. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import dgram from 'node:dgram';
import { once } from 'node:events';
import process from 'node:process';
import { test } from 'node:test';

import { startChromium } from '../../lib/browsers/browsers.mjs';
import { inRoot } from '../../lib/projects/project.mjs';
import { longer } from '../../lib/random.mjs';
import { until } from '../../lib/wait.mjs';

test('the page on NATS shares its cache with the program, through a gateway', (t) =>
  share(start(t, 'nats'), t));
test('the page on Valkey shares its cache with the program, through a gateway', (t) =>
  share(start(t, 'valkey-cluster'), t));

for (const name of longer(['nats'], ['nats', 'valkey-cluster'])) {
  test(`examples/${name} ends with an error if its gateway does not start`, async (t) => {
    const example = start(t, name, { TIDECACHE_NODE: 'false' });
    assert.equal(await example.ended(), 1);
    assert.match(example.text, /the gateway did not start/);
  });
}

/** Starts an example. If waiting for it fails, the error includes its output. */
function start(t, name, env = {}) {
  const child = spawn(process.execPath, [inRoot(`examples/${name}/main.mjs`)], {
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let isClosed = false;
  // `close` fires only when the processes that share its output have exited too.
  child.once('close', () => (isClosed = true));
  t.after(() => {
    // While the example serves its page, SIGTERM makes it stop its servers.
    child.kill('SIGTERM');
    for (const handle of [child, child.stdout, child.stderr]) handle.unref();
  });
  const waitFor = (isSo, what) =>
    until(what, isSo).catch((error) => assert.fail(`${error}\n${example.text}`));
  const example = {
    child,
    text: '',
    /** Resolves with the first group of `pattern` once that is printed. */
    async printed(pattern) {
      await waitFor(() => isClosed || pattern.test(example.text), `${pattern} is printed`);
      assert.match(example.text, pattern);
      return pattern.exec(example.text)[1];
    },
    /** Resolves with the exit code. */
    async ended() {
      await waitFor(() => isClosed, 'the example has ended');
      return child.exitCode;
    },
  };
  for (const output of [child.stdout, child.stderr]) {
    output.setEncoding('utf8').on('data', (text) => (example.text += text));
  }
  return example;
}

/** Asserts that a port is reserved, so that `reservePorts` in another process would skip it. */
async function assertReserved(port) {
  const socket = dgram.createSocket('udp4').bind(Number(port), '127.0.0.1');
  socket.unref();
  await assert.rejects(once(socket, 'listening'), { code: 'EADDRINUSE' });
}

async function share(example, t) {
  const url = await example.printed(/^open (http:\S+)\n/m);
  await assertReserved(await example.printed(/(?:a server listens +ws:\S+:|master )(\d+)/));
  const browser = await startChromium();
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(url);
  await page.waitForFunction(() => /Z$/.test(document.getElementById('clock').textContent));
  await page.getByLabel('Note').fill('from the page');
  await page.getByRole('button').click();
  await page.waitForFunction(
    () => document.getElementById('stored').textContent === 'from the page',
  );
  const second = await browser.newPage();
  await second.goto(url);
  await second.waitForFunction(
    () => document.getElementById('stored').textContent === 'from the page',
  );
  example.child.kill('SIGTERM');
  assert.equal(await example.ended(), 0, example.text);
}
