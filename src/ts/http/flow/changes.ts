/** Tells whether a response has other content than the stored one that it replaces. */

import { fieldOf } from '../rules/head.js';
import type { BufferedBody } from '../storage/buffered-body.js';
import type { StoredRecord } from '../storage/record.js';

/** Returns the FNV-1a hash of a body that is in memory. */
export function digestOf(body: BufferedBody): number {
  let hash = 0x811c9dc5;
  for (const chunk of body.beginning) {
    for (let at = 0; at < chunk.length; at++) {
      hash = Math.imul(hash ^ chunk[at]!, 0x01000193);
    }
  }
  return hash;
}

/** Compares the bodies by their hashes, or by their validators if one has no hash. */
export function hasChanged(old: StoredRecord, next: StoredRecord): boolean {
  const differs = (name: string): boolean =>
    fieldOf(old.headers, name) !== fieldOf(next.headers, name);
  if (old.status !== next.status || old.bytes !== next.bytes) {
    return true;
  }
  return old.digest === undefined || next.digest === undefined
    ? differs('etag') || differs('last-modified')
    : old.digest !== next.digest;
}
