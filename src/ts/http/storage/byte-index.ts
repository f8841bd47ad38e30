/** Eviction policies for responses, which limit their total size in bytes. */

import { RANKS, RankedIndex, type ByteIndex, type IndexLimits } from './ranked-index.js';
import { openSlots, SLOT_POLICIES } from './slot-index.js';

/** Returns the names of the policies. */
export const policyNames = (): string[] => [...new Set([...Object.keys(RANKS), ...SLOT_POLICIES])];

/** Returns an index with a policy. The name must be valid. */
export function openIndex(limits: IndexLimits, policy = 'frecency'): ByteIndex {
  return openSlots(limits, policy) ?? new RankedIndex(limits, RANKS[policy as keyof typeof RANKS]);
}
