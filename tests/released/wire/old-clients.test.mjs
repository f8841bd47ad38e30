/** Current nodes answer the recorded commands of released clients as the released nodes did. */
import { describe, test } from 'node:test';

import { startNative, startScript, WAYS } from './lib/nodes.mjs';
import { Play } from './lib/play.mjs';
import { readTape } from './lib/tape.mjs';

const NODES = {
  CacheNode: [startScript, ['a WebSocket', 'a port']],
  'tidecache-node': [startNative, ['a WebSocket', 'TCP']],
};

/** The recordings, each with the transports on which it is not replayed. */
const TAPES = {
  client: ['TCP'],
  near: ['TCP'],
  commands: [],
  evicted: [],
  // A client with a message port needs no token.
  tokens: ['a port'],
};

const tapeOf = (name) => readTape(new URL(`../0.1.0/wire/${name}.txt`, import.meta.url));

/** Starts a node, runs `work` with it, and stops it. */
async function withNode(start, setup, work) {
  const node = await start(setup);
  try {
    await work(node);
  } finally {
    await node.end();
  }
}

// One at a time: a recorded lease could end while the other nodes start.
describe("today's nodes answer clients of 0.1.0 as its nodes did", () => {
  for (const [kind, [start, ways]] of Object.entries(NODES)) {
    for (const [name, except] of Object.entries(TAPES)) {
      for (const way of ways.filter((one) => !except.includes(one))) {
        const tape = tapeOf(name);
        test(`${name}: ${kind} by ${way}`, () =>
          withNode(start, tape.setup, async (node) => {
            const talkers = [await WAYS[way](node, tape.setup), await WAYS[way](node, tape.setup)];
            await new Play(tape).through(...talkers);
            talkers.forEach((talker) => talker.close());
          }));
      }
    }
    test(`fetch: ${kind}`, () => {
      const tape = tapeOf('fetch');
      const { path, headers } = tape.setup;
      return withNode(start, tape.setup, ({ http }) =>
        new Play(tape).byBodies(async (text) => {
          const body = Buffer.from(text, 'latin1');
          const response = await fetch(`${http}${path}`, { method: 'POST', headers, body });
          return Buffer.from(await response.arrayBuffer()).toString('latin1');
        }),
      );
    });
  }
});
