/** A node in a process of its own: says where it listens, and ends with who started it. */
import process from 'node:process';

import { load } from '../../package.mjs';

const { CacheNode } = await load('tidecache/cluster');

let node;

/** Starts a node, in the place of the one before. */
async function begin({ port, ...options }) {
  await node?.[Symbol.asyncDispose]();
  node = new CacheNode(options);
  process.send(await node.listen({ port }));
}

process.on('disconnect', () => process.exit());
process.on('message', async (what) => {
  if (what === 'stats')
    process.send({ stats: node.getStats(), rssBytes: process.memoryUsage().rss });
  else await begin(what.plan);
});
