/** Forward compatibility of the protocol, and the errors if node and client share no version. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, test } from 'node:test';

import * as ws from 'ws';

import { Client, PROTOCOL } from '../../lib/cluster/node-clients.mjs';
import { loadPrevious, loadToday } from '../../lib/releases/releases.mjs';
import { Native } from '../../lib/servers/native.mjs';
import { LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const CLIENTS = { today: await loadToday('cluster'), previous: await loadPrevious('cluster') };

/** Each starts a node of the current build, and resolves with its URL. */
const NODES = {
  async CacheNode(t) {
    const node = new CLIENTS.today.CacheNode({ id: 'a', maxTimeout: LONG_TIMEOUT_MS });
    t.after(() => node[Symbol.asyncDispose]());
    return (await node.listen({ ws })).url;
  },
  async 'tidecache-node'(t) {
    const native = await Native.start({});
    t.after(() => native.end());
    return native.ws;
  },
};

/** Resolves with the URL of a node whose handshake replies pass through `answer`, as text. */
async function nodeThatSays(t, answer) {
  const url = await NODES.CacheNode(t);
  const relay = new ws.WebSocketServer({ host: '127.0.0.1', port: 0 });
  t.after(() => relay.close());
  relay.on('connection', (client) => {
    const node = new ws.WebSocket(url, [PROTOCOL]).on('error', () => client.terminate());
    client.pause();
    node.on('open', () => client.resume());
    client.on('message', (data) => node.send(data)).on('close', () => node.terminate());
    node.on('message', (data) => {
      // A client greets a slow node again, so such a reply can follow other replies.
      const parts = data.toString('latin1').split(/(?=\*\d+\r\n\+hello\r\n)/);
      const said = parts.map((text) => (text.includes('+hello\r\n') ? answer(text) : text));
      client.send(Buffer.from(said.join(''), 'latin1'));
    });
  });
  await once(relay, 'listening');
  return `ws://127.0.0.1:${relay.address().port}`;
}

/** Runs `work` with a client of a node that gives `answer` to the handshake. */
async function withClient(t, { DistributedCache }, answer, work, timeout = LONG_TIMEOUT_MS) {
  const nodes = [{ id: 'a', address: await nodeThatSays(t, answer) }];
  const cache = new DistributedCache({ nodes, WebSocket: ws.WebSocket, timeout });
  await work(cache).finally(() => cache.close());
}

/** Runs `work` with a client whose handshake a node has rejected. Its calls end by timing out. */
function withRefused(t, answer, work) {
  const afterRefusal = async (cache) => {
    const reasonOf = (error) => error.causes[0].reason;
    await until('the refusal has arrived', () => cache.get('a').then(assert.fail, reasonOf));
    await work(cache);
  };
  return withClient(t, CLIENTS.today, answer, afterRefusal, '500ms');
}

/** Appends two fields to the handshake reply at the start of `text`. */
function withMoreFields(text) {
  const [header, count] = /^\*(\d+)\r\n/.exec(text);
  const field = /(?:\$\d+\r\n)?.*\r\n/.source;
  const [fields] = new RegExp(`^(?:${field}){${count}}`).exec(text.slice(header.length));
  const rest = text.slice(header.length + fields.length);
  return `*${Number(count) + 2}\r\n${fields}:7\r\n*1\r\n+more\r\n${rest}`;
}

describe('future protocol versions', { concurrency: true }, () => {
  for (const [kind, start] of Object.entries(NODES)) {
    test(`${kind} rejects a newer protocol with both versions, then accepts its own`, async (t) => {
      const client = await Client.open(await start(t));
      const [refusal] = await client.ask(['TC.HELLO', '2', '1']);
      assert.equal(
        refusal.text,
        'NOPROTO this node speaks version 1, the client 2; upgrade the older',
      );
      const [unknown, hello] = await client.ask(['TC.LATER', 'k'], ['TC.HELLO', '1', '1']);
      assert.match(unknown.text, /^ERR /);
      assert.deepEqual(hello.slice(0, 2), ['hello', 1]);
      await client.close();
    });
  }

  for (const [version, client] of Object.entries(CLIENTS)) {
    test(`client ${version} ignores extra fields in the handshake reply`, (t) => {
      return withClient(t, client, withMoreFields, async (cache) => {
        await cache.connect();
        assert.equal(await cache.set('a', 'one', '1m'), true);
        assert.equal(await cache.get('a'), 'one');
      });
    });
  }

  test('the error quotes the reason why a newer node rejects the client', (t) => {
    const words = 'NOPROTO this node speaks versions 3 to 5, the client 1; upgrade the client';
    const said = () => `-${words}\r\n`;
    return withRefused(t, said, async (cache) => {
      for (const call of [() => cache.get('a'), () => cache.connect()]) {
        const error = await call().then(assert.fail, (failure) => failure);
        assert.equal(error.code, 'ERR_CACHE_QUORUM');
        assert.ok(error.message.includes(`a has refused this client: ${words}`), error.message);
        assert.equal(error.causes[0].reason, words);
      }
    });
  });

  test('the error names both versions if a node replies with another protocol version', (t) => {
    const newer = (text) => text.replace(':1\r\n', ':2\r\n');
    return withRefused(t, newer, (cache) =>
      assert.rejects(cache.get('a'), /speaks version 2, the client 1; upgrade the older/),
    );
  });
});
