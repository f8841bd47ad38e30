/** The timeouts of a node for logins and idle clients, in virtual time. */
import assert from 'node:assert/strict';
import test from 'node:test';

import sinon from 'sinon';

import '../../../lib/untracked.mjs';
import { Client } from '../../../lib/cluster/node-clients.mjs';
import { commands } from '../../../lib/cluster/resp.mjs';
import { load } from '../../../lib/package.mjs';
import { loadSource } from '../../../lib/source.mjs';
import { timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';

const { CacheNode } = await load('tidecache/cluster');

/** Returns a listening node and its URL. The node is closed after the test. */
async function listening(t, options) {
  const node = new CacheNode(options);
  t.after(() => node[Symbol.asyncDispose]());
  return { node, url: (await node.listen()).url };
}

virtualTest('a client that does not log in is disconnected after five seconds', async (t) => {
  const { url } = await listening(t, { tokens: ['secret'] });
  const [stranger, known] = [await Client.open(url), await Client.open(url, { token: 'secret' })];
  const timer = setInterval(() => stranger.send('PING'), 500);
  const ms = await timeOf(async () => assert.equal(await stranger.closed, 1008));
  clearInterval(timer);
  assert.ok(ms >= 5_000 && ms <= 6_000, `it took ${ms} ms`);
  assert.deepEqual(await known.ask(['PING']), ['PONG']);
});

virtualTest('a client that reads nothing for ten seconds is disconnected', async (t) => {
  const { node, url } = await listening(t);
  const [slow, other] = [await Client.open(url), await Client.open(url)];
  assert.deepEqual(await other.ask(['SET', 'a', 'x'.repeat(1 << 20)]), ['OK']);
  slow.socket.pause();
  slow.socket.send(commands(...Array.from({ length: 60 }, () => ['GET', 'a'])));
  const ms = await timeOf(() => until('it is given up', () => node.getStats().connections === 1));
  assert.ok(ms >= 10_000 && ms < 15_000, `it took ${ms} ms`);
  slow.socket.terminate();
});

/** Returns a connection without a node, in virtual time. `told` records pings and close codes. */
async function linkInVirtualTime(t, isRemote) {
  const { ClientConnection } = await loadSource('cluster/node/host.ts');
  const clock = sinon.useFakeTimers();
  t.after(() => clock.restore());
  const told = [];
  const socket = {
    isRemote,
    send: () => undefined,
    unsent: () => 0,
    close: (code) => told.push(code),
    ping: () => told.push('ping'),
  };
  const host = { core: undefined, forget: () => undefined, pushSoon: () => undefined };
  const link = new ClientConnection(host, socket);
  const wait = (ms) => {
    clock.tick(ms);
    link.check();
  };
  return { link, told, wait };
}

test('an idle peer is pinged, and disconnected after a minute without an answer', async (t) => {
  const { link, told, wait } = await linkInVirtualTime(t, true);
  wait(19_000);
  assert.deepEqual(told, []);
  wait(2_000);
  assert.deepEqual(told, ['ping']);
  link.note();
  wait(59_000);
  link.receive(Uint8Array.of(1));
  wait(59_000);
  assert.deepEqual(told, ['ping', 'ping', 'ping']);
  wait(2_000);
  wait(60_000);
  assert.deepEqual(told, ['ping', 'ping', 'ping', 1001]);
});

test('a port has no idle timeout', async (t) => {
  const { told, wait } = await linkInVirtualTime(t, false);
  wait(100 * 60_000);
  assert.deepEqual(told, []);
});
