/** A new connection has the server close its predecessor, whose writes may still arrive. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, describe, test } from 'node:test';

import '../../lib/untracked.mjs';
import { LIBRARIES } from '../../lib/servers/redis-clients.mjs';
import { loadSource } from '../../lib/source.mjs';
import { turn } from '../../lib/tools.mjs';
import { until } from '../../lib/wait.mjs';
import { connected } from '../lib/caches.mjs';
import { RedisSetups } from '../lib/redis-setups.mjs';

const setups = await RedisSetups.start();
after(() => setups.stop());

/** Resolves with a connected cache whose key `session` has an entry. */
async function open(t, library, kind, prepare) {
  const opened = await setups.open(t, library, kind, { logger: { error() {} } });
  opened.lines.forEach((line) => prepare?.(line));
  await connected(opened.cache);
  await opened.cache.set('session', 'Ada');
  return opened;
}

/** Resolves with the connection of `session`. From now on, neither its bytes nor its end arrive. */
async function stall({ cache, lines, prefix }) {
  let found;
  for (const line of lines) {
    line.forwardsClose = false;
    for (const connection of line.openConnections) {
      connection.client.on('data', (bytes) => {
        if (bytes.includes(`${prefix}session`)) found ??= connection;
      });
    }
  }
  await cache.get('session');
  found.up.hold();
  return found;
}

/** Lets the held bytes arrive, and resolves when the server has run or dropped them. */
async function deliver({ up, server }) {
  if (server.closed) return;
  const closed = new Promise((resolve) => server.once('close', resolve));
  up.release();
  server.end();
  await closed;
}

/** Resets a connection during a `set`, deletes the key, and then lets that `set` arrive. */
async function assertDeleteLasts(opened) {
  const { cache } = opened;
  const stalled = await stall(opened);
  const sent = once(stalled.client, 'data');
  const stored = cache.set('session', 'late').catch(() => undefined);
  await sent;
  stalled.client.destroy();
  await stored;
  await until('it is deleted', () =>
    cache.delete('session').then(
      () => true,
      () => false,
    ),
  );
  await deliver(stalled);
  assert.equal(await cache.get('session'), undefined);
}

for (const kind of ['server', 'sentinel', 'cluster']) {
  describe(`on a ${kind}`, { concurrency: true }, () => {
    for (const library of Object.keys(LIBRARIES)) {
      test(`${library}: a set on a lost connection does not undo a later delete`, async (t) => {
        const opened = await open(t, library, kind);
        await assertDeleteLasts(opened);
        // The second connection is closed like the first.
        await assertDeleteLasts(opened);
      });

      test(`${library}: a silent connection is closed without a further call`, async (t) => {
        const opened = await open(t, library, kind);
        const stalled = await stall(opened);
        const late = opened.cache.set('session', 'late', { timeout: 50 });
        await assert.rejects(late, { code: 'ERR_CACHE_CONNECTION' });
        await until('the server has closed the connection', () => stalled.server.closed);
      });
    }
  });
}

/** Makes a line close each connection at a subcommand of `CLIENT`, at most `times` times. */
function closeAt(line, subcommand, times = Infinity) {
  const command = new RegExp(`client\\r\\n\\$4\\r\\n${subcommand}\\r`, 'i');
  line.up.rewrite = (text, connection) => {
    if (!command.test(text) || times-- <= 0) return text;
    connection.client.destroy();
    return '';
  };
}

for (const library of ['node-redis', 'ioredis']) {
  for (const subcommand of ['INFO', 'KILL']) {
    test(`${library}: calls succeed behind a proxy that closes at CLIENT ${subcommand}`, async (t) => {
      const { cache, lines } = await open(t, library, 'server', (it) => closeAt(it, subcommand));
      for (const key of ['a', 'b']) {
        lines[0].disconnect();
        assert.equal(await cache.get('session'), 'Ada');
        assert.equal(await cache.set(key, 1, { ifAbsent: true }), true);
      }
    });
  }

  test(`${library}: one reset during the greeting does not end the protection`, async (t) => {
    await assertDeleteLasts(await open(t, library, 'server', (line) => closeAt(line, 'INFO', 1)));
  });
}

test('a connection is named by its id and its address, since ids begin again at a restart', async (t) => {
  const { cache, lines } = await open(t, 'ioredis', 'server');
  let sent = '';
  lines[0].up.rewrite = (text) => ((sent += text), text);
  lines[0].disconnect();
  await cache.get('session');
  assert.match(sent.replaceAll(/\r\n\$\d+\r\n/g, ' '), /client KILL ID \d+ ADDR 127\.0\.0\.1:\d+/);
});

test('a connection to a Unix socket is not closed, since all have the same address', async (t) => {
  let sent = '';
  const { cache, lines } = await open(t, 'ioredis', 'server', (line) => {
    line.up.rewrite = (text) => ((sent += text), text);
    // The length stays the same.
    const asUnix = (address) => ` addr=${'/'.repeat(address.length - 8)}:0`;
    line.down.rewrite = (text) => text.replace(/ addr=\S+/, asUnix);
  });
  lines[0].disconnect();
  await cache.get('session');
  assert.doesNotMatch(sent, /KILL/);
});

test('a master that refuses the greeting counts as reached, and a lost one does not', async () => {
  const { Greetings } = await loadSource('cluster/engines/redis/greetings.ts');
  for (const [message, count] of [
    ['NOPERM this user has no permissions', 1],
    ['Connection is closed.', 0],
  ]) {
    const send = () => Promise.reject(new Error(message));
    const greetings = new Greetings({ ask: send });
    await greetings.greet({ onConnection: (greet) => greet({ id: 'a', send }) });
    await turn();
    assert.equal(greetings.count, count, message);
  }
});
