/** A node in a worker thread, which answers the commands from its parent port. */
import { parentPort } from 'node:worker_threads';

import { load } from '../../lib/package.mjs';

const { CacheNode } = await load('tidecache/cluster');

new CacheNode({ id: 'worker' }).attach(parentPort);
