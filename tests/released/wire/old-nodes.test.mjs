/** Current clients send commands that released nodes know, and understand their replies. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';

import { WebSocket } from 'ws';

import { letTimePass, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { ENGINE_CALLS, FETCH_CALLS, NEAR_CALLS, NODE_CALLS } from '../0.1.0/wire/calls.mjs';
import { today } from './lib/packages.mjs';
import { RecordedNode } from './lib/recorded-node.mjs';
import { readTape } from './lib/tape.mjs';

const { DistributedCache } = await today('cluster');
const { TTLCache } = await today('index');
const { redisEngine } = await today('redis');

const SHARED = { token: 'secret', defaultTtl: '1m', timeout: LONG_TIMEOUT_MS };
const ofNodes = (address, more) =>
  new DistributedCache({ nodes: [{ id: 'a', address }], WebSocket, ...SHARED, ...more });

/** Resolves with the result of `work`, or with its error as a string. */
const attempt = async (work) => {
  try {
    return await work();
  } catch (error) {
    return String(error);
  }
};

/** Longer than `NOTED_LOAD_MS_MIN`, so the failed load leaves a note. */
const SLOW_LOAD_MS = 30;

/** A call that has no recording, since 0.1.0 left no notes. Its other commands are recorded. */
const SLOW_FAILURE = [
  "getOrSet('broken', slow loader that throws)",
  async ({ cache, node }) => {
    const notes = node.notes;
    const loader = () => letTimePass(SLOW_LOAD_MS).then(() => Promise.reject(new Error('no')));
    const result = await attempt(() => cache.getOrSet('broken', loader));
    await until('the note arrives', () => node.notes > notes || node.unknown.length > 0);
    return result;
  },
  'Error: no',
];

/** For each recording, the calls to make and a function that creates the client. */
const CLIENTS = {
  client: [[...NODE_CALLS, SLOW_FAILURE], ({ url }) => ofNodes(url)],
  near: [NEAR_CALLS, ({ url }, near) => ofNodes(url, { near })],
  fetch: [[...FETCH_CALLS, SLOW_FAILURE], ({ http }) => ofNodes(http)],
  gateway: [
    [...ENGINE_CALLS, SLOW_FAILURE],
    ({ url }, near) =>
      new DistributedCache({ engine: redisEngine({ url, WebSocket }), near, ...SHARED }),
  ],
};

describe("today's clients work with nodes and gateways of 0.1.0", { concurrency: true }, () => {
  for (const [name, [calls, make]] of Object.entries(CLIENTS)) {
    test(name, async (t) => {
      const tape = readTape(new URL(`../0.1.0/wire/${name}.txt`, import.meta.url));
      const node = await RecordedNode.start(tape);
      const near = new TTLCache({ maxSize: 9 });
      const cache = make(node, near);
      t.after(async () => {
        await cache.close();
        node.end();
      });
      for (const [call, run, expected] of calls) {
        node.begin(call);
        const result = await attempt(() => run({ cache, near, node, other: () => node.other() }));
        assert.deepEqual(
          { result, 'what nodes of 0.1.0 do not know': node.unknown },
          { result: expected, 'what nodes of 0.1.0 do not know': [] },
          `with nodes of tidecache 0.1.0 a program of today breaks at: ${call}\n` +
            `it gets ${String(result)}\n` +
            `and they do not know what it says: ${node.unknown.join('\n') || 'they do'}`,
        );
      }
    });
  }
});
