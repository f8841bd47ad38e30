/** Runs one node of the cluster in a web worker. The worker's name is the node's id. */

import { CacheNode } from 'tidecache/cluster';

const node = new CacheNode({ id: self.name });

// Each client connects through its own `MessagePort`.
addEventListener('message', ({ data, ports }: MessageEvent<unknown>) => {
  if (data === 'attach') {
    node.attach(ports[0]!);
  }
});
