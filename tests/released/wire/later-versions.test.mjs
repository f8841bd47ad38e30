/** Forward compatibility of the protocol, and the errors if node and client share no version. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { WebSocket } from 'ws';

import { command } from '../../lib/cluster/resp.mjs';
import { VERSIONS } from '../../lib/releases/packages.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { startNative, startScript, WAYS } from './lib/nodes.mjs';
import { released, today } from './lib/packages.mjs';
import { RecordedNode } from './lib/recorded-node.mjs';
import { readTape } from './lib/tape.mjs';

const CLIENTS = { today: await today('cluster') };
for (const version of VERSIONS) CLIENTS[version] = await released('cluster', version);

const bytesOf = (...words) => command(words).toString('latin1');

/**
 * Starts a mock node that gives `answer` to a client's handshake, and otherwise acts like 0.1.0.
 */
function nodeThatSays(answer) {
  const tape = readTape(new URL('../0.1.0/wire/client.txt', import.meta.url));
  const [greeted] = tape.calls;
  for (const message of greeted.messages) {
    if (message.kind === '<') message.text = answer(message.text);
  }
  return RecordedNode.start(tape);
}

/** Runs `work` with a client of a mock node that gives `answer` to the handshake. */
async function withClient({ DistributedCache }, answer, work, timeout = LONG_TIMEOUT_MS) {
  const node = await nodeThatSays(answer);
  const nodes = [{ id: 'a', address: node.url }];
  const cache = new DistributedCache({ nodes, WebSocket, timeout });
  try {
    return await work(cache);
  } finally {
    await cache.close();
    node.end();
  }
}

/** Runs `work` with a client whose handshake a node has rejected. Its calls end by timing out. */
function withRefused(answer, work) {
  const afterRefusal = async (cache) => {
    const reasonOf = (error) => error.causes[0].reason;
    await until('the refusal has arrived', () => cache.get('a').then(assert.fail, reasonOf));
    await work(cache);
  };
  return withClient(CLIENTS.today, answer, afterRefusal, '500ms');
}

describe('future protocol versions', { concurrency: true }, () => {
  for (const [kind, start] of Object.entries({
    CacheNode: startScript,
    'tidecache-node': startNative,
  })) {
    test(`${kind} rejects a newer protocol with both versions, then accepts its own`, async (t) => {
      const node = await start({});
      t.after(() => node.end());
      const talker = await WAYS['a WebSocket'](node, {});
      const refusal = await talker.ask(bytesOf('TC.HELLO', '2', '1'));
      assert.equal(
        refusal,
        '-NOPROTO this node speaks version 1, the client 2; upgrade the older\r\n',
      );
      assert.match(await talker.ask(bytesOf('TC.LATER', 'k')), /^-ERR /);
      assert.match(await talker.ask(bytesOf('TC.HELLO', '1', '1')), /^\*\d+\r\n\+hello\r\n:1\r\n/);
      talker.close();
    });
  }

  for (const [version, client] of Object.entries(CLIENTS)) {
    test(`a client of ${version} ignores extra fields in the handshake reply`, () => {
      const longer = (text) => `${text.replace('*11', '*13')}:7\r\n*1\r\n+more\r\n`;
      return withClient(client, longer, async (cache) => {
        await cache.connect();
        assert.equal(await cache.set('a', 'one', '1m'), true);
        assert.equal(await cache.get('a'), 'one');
      });
    });
  }

  test('the error quotes the reason why a newer node rejects the client', () => {
    const words = 'NOPROTO this node speaks versions 3 to 5, the client 1; upgrade the client';
    const said = () => `-${words}\r\n`;
    return withRefused(said, async (cache) => {
      for (const call of [() => cache.get('a'), () => cache.connect()]) {
        const error = await call().then(assert.fail, (failure) => failure);
        assert.equal(error.code, 'ERR_CACHE_QUORUM');
        assert.ok(error.message.includes(`a has refused this client: ${words}`), error.message);
        assert.equal(error.causes[0].reason, words);
      }
    });
  });

  test('the error names both versions if a node replies with another protocol version', () => {
    const newer = (text) => text.replace(':1\r\n', ':2\r\n');
    return withRefused(newer, (cache) =>
      assert.rejects(cache.get('a'), /speaks version 2, the client 1; upgrade the older/),
    );
  });
});
