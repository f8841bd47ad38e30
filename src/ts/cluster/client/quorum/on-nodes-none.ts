/** Replaces `on-nodes.ts` in `tidecache/cluster/lite`. */

import { CacheError } from '../../../base/errors.js';

/** Throws: this entry has no client of nodes. */
export function openNodes(): never {
  throw new CacheError(
    'ERR_CACHE_UNSUPPORTED',
    'tidecache/cluster/lite needs the option engine; for nodes, import tidecache/cluster',
  );
}

/** No backend of this entry is made of nodes. */
export const isQuorum = (): boolean => false;

export { openNodes as switchNodes };
