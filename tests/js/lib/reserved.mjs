/** Reads the internal entries of a distributed cache, such as tag markers and load statuses. */
import { loadReleased } from '../../lib/releases/releases.mjs';

// Later versions of the client reject reserved keys.
const { DistributedCache } = await loadReleased('0.2.0', 'cluster');

/** Resolves with the entry of a reserved name on the nodes of a test's `Cluster`. */
export async function reservedEntry(cluster, name) {
  const nodes = [...cluster.nodes.keys()].map((id) => cluster.address(id));
  const reader = new DistributedCache({ nodes });
  return reader.getEntry(`\uFFFFtidecache:${name}`).finally(() => reader.close());
}
