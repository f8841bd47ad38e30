/** A client in a worker thread. It calls the node on its parent port, and reports the results. */
import { parentPort, workerData } from 'node:worker_threads';

import { commands, replies } from '../../lib/cluster/resp.mjs';

parentPort.on('message', ({ tidecache: frame }) => {
  if (frame !== null) {
    parentPort.postMessage({ heard: replies(frame) });
  }
});
parentPort.postMessage({ tidecache: commands(...workerData) });
