/** A node in a worker thread that says when it is ready. Only the node listens to the parent. */
import { parentPort, workerData } from 'node:worker_threads';

import { load } from '../../lib/package.mjs';

const { CacheNode } = await load('tidecache/cluster');

const node = new CacheNode(workerData);
node.attach(parentPort);
await node.start();
parentPort.postMessage('ready');
// The thread's exit code is the number of connections that are left.
process.on('exit', () => (process.exitCode = node.getStats().connections));
