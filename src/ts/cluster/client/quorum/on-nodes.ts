/** What a `DistributedCache` needs only on nodes. `tidecache/cluster/lite` is built without it. */

import type { DistributedOptions } from '../../links/types.js';
import type { Backend } from '../backend.js';
import {
  checkSuccession,
  readClusterOptions,
  readMembership,
  type CacheConfig,
} from '../options.js';
import { Quorum } from './quorum.js';

/** Checks the options of a cache on nodes, and returns its backend. */
export function openNodes<V>(options: DistributedOptions<V>): {
  backend: Backend;
  config: CacheConfig<V>;
} {
  const config = readClusterOptions(options);
  return { backend: new Quorum(config), config };
}

/** Whether a backend is made of nodes. */
export function isQuorum(backend: Backend): backend is Quorum {
  return backend instanceof Quorum;
}

/** Checks the nodes of another epoch, and switches to them. */
export function switchNodes<V>(
  quorum: Quorum,
  options: DistributedOptions<V>,
  nodes: DistributedOptions<V>['nodes'],
  epoch: number,
): Promise<void> {
  const next = readMembership(options, nodes, epoch);
  checkSuccession(quorum.membership, next);
  return quorum.reconfigure(next);
}
