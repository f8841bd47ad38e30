/** A node in a worker thread, which communicates through the thread's own port. */
import { parentPort, workerData } from 'node:worker_threads';

import { load } from '../../lib/package.mjs';

const { CacheNode } = await load('tidecache/cluster');

new CacheNode({ id: workerData.id, maxTimeout: '1h' }).attach(parentPort);
