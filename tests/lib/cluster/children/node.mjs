/** A child process with a `CacheNode`. It sends its address to its parent, and exits with it. */
import process from 'node:process';

import { load } from '../../package.mjs';

const { CacheNode } = await load('tidecache/cluster');

let node;

/** Starts a node, which replaces the previous one. */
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
