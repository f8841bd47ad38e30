/** Tests of the playground as a client of external nodes: `CacheNode` and tidecache-node. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { reservePorts } from '../lib/ports.mjs';
import { TcpProxy } from '../lib/proxy.mjs';
import { Native } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';
import { assertAccessible, originOfPage, visit, waitForText } from './visit.mjs';

const SCRIPT = fileURLToPath(new URL('children/cache-node.mjs', import.meta.url));
const STATUS = '.real [role=status]';

/** Starts a node in a child process, and kills it after the test. */
async function startNode(context, ...words) {
  const [port] = await reservePorts(1);
  const child = spawn(process.execPath, [SCRIPT, port, ...words], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  context.after(() => child.kill('SIGKILL'));
  const [address] = await once(createInterface(child.stdout), 'line');
  return { child, address: address.replace(/^http/, 'ws') };
}

/** Fills in the connection form and submits it. */
async function connect(page, addresses, token = '') {
  await page.getByLabel('Addresses, separated by spaces').fill(addresses.join('  '));
  await page.getByLabel('Token, if the nodes need one').fill(token);
  await page.getByRole('button', { name: 'Connect' }).click();
}

/** Waits until the health table shows `states`, and resolves with its rows. */
async function health(page, states) {
  await page.waitForFunction((wanted) => {
    const rows = [...document.querySelectorAll('.health tbody tr')];
    return rows.map(({ cells }) => cells[1].textContent).join() === wanted;
  }, states.join());
  return page.evaluate(() =>
    [...document.querySelectorAll('.health tbody tr')].map(({ cells }) =>
      [...cells].map(({ textContent }) => textContent),
    ),
  );
}

test('three processes are connected to, and one that dies is seen to be down', async (context) => {
  const origin = originOfPage();
  const nodes = await Promise.all(['a', 'b', 'c'].map((id) => startNode(context, id, origin)));
  const addresses = nodes.map(({ address }) => address);
  const work = async (page) => {
    await connect(page, addresses);
    await waitForText(page, STATUS, /^Connected\.$/);
    const rows = await health(page, ['up', 'up', 'up']);
    rows.forEach(([name, , answers], at) => {
      assert.ok(addresses[at].includes(name), `${name} at ${addresses[at]}`);
      assert.match(answers, /^\d+\.\d ms$/);
    });
    await assertAccessible(page);
    nodes[1].child.kill('SIGKILL');
    await health(page, ['up', 'down', 'up']);
  };
  // The browser logs the failed reconnects to the console.
  await visit('cluster', work, { quiet: false, bypassCSP: true });
});

test('tidecache-node lets the page in with its token, and not without', async (context) => {
  const native = await Native.start({
    flags: ['--origins', originOfPage()],
    env: { TIDECACHE_TOKENS: 't1de-s3cret' },
  });
  context.after(() => native.end());
  await visit('cluster', async (page) => {
    await connect(page, [native.ws], 'wr0ng-s3cret');
    await waitForText(page, STATUS, /^ERR_CACHE_/);
    await connect(page, [native.ws], 't1de-s3cret');
    await waitForText(page, STATUS, /^Connected\.$/);
    const [[, state, answers]] = await health(page, ['up']);
    assert.equal(state, 'up');
    assert.match(answers, /^\d+\.\d ms$/);
    // The result belongs to the address and the token that were in the form.
    await page.getByLabel('Token, if the nodes need one').fill('other');
    assert.equal(await page.textContent(STATUS), '');
    assert.equal(await page.locator('.health tr').count(), 0);
  });
});

test('abandoning a WebSocket during its handshake logs nothing to the console', async (context) => {
  const native = await Native.start({ flags: ['--origins', originOfPage()] });
  context.after(() => native.end());
  const slow = await TcpProxy.forTest(context, Number(new URL(native.ws).port));
  slow.hold('up');
  await visit('cluster', async (page) => {
    const asked = page.waitForEvent('websocket');
    await connect(page, [slow.url('ws')]);
    const webSocket = await asked;
    await until('the handshake is held', () => slow.up.bytes > 0);
    await connect(page, [native.ws]);
    await waitForText(page, STATUS, /^Connected\.$/);
    slow.release();
    await until('the page has closed it', () => webSocket.isClosed());
  });
});

test('the page shows an error if it is not in the origins of a node', async (context) => {
  const { address } = await startNode(context, 'a', 'https://other.example');
  const work = async (page) => {
    await connect(page, [address]);
    await waitForText(page, STATUS, /^ERR_CACHE_/);
    await health(page, ['down']);
  };
  await visit('cluster', work, { quiet: false });
});

test('the page shows an error for an invalid address', async () => {
  await visit('cluster', async (page) => {
    await connect(page, ['nonsense://x y']);
    await waitForText(page, STATUS, /^ERR_CACHE_INVALID_ARGUMENT/);
  });
});
