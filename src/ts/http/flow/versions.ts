/**
 * Keeps the stored ranges of a file at one version. A part replaces only the same range, and a
 * whole response no part, so a reader of several ranges could otherwise get a mix of two files.
 */

import { fieldOf } from '../rules/fields.js';
import { ORDER, type StoredRecord } from '../storage/record.js';
import { variantsOf, type Exchange } from './exchange.js';
import type { Answer } from './network.js';

/** Starts to remove what an answer shows to be of an earlier version, and does not replace. */
export function removeEarlierVersions(exchange: Exchange, answer: Answer): void {
  const { bucket, config, key, state } = exchange;
  const isPart = answer.status === 206;
  const involvesParts = isPart || (answer.status === 200 && bucket.records.hasParts(key));
  if (!involvesParts || !config.isSemantic || state.isClosed) {
    return;
  }
  const outdated = variantsOf(exchange)
    .filter((record) => isPart || record.part !== undefined)
    .filter((record) => orderOf(record) < answer.order && isOtherVersion(record, answer));
  if (outdated.length > 0) {
    const removing = bucket.remove(outdated);
    bucket.changes.add(key, removing);
    exchange.background(removing);
  }
}

/** After a write, keeps the version that was requested last. Downloads end in any order. */
export async function keepLatestVersion(exchange: Exchange): Promise<void> {
  const [latest, ...others] = [...variantsOf(exchange)].sort((a, b) => orderOf(b) - orderOf(a));
  const outdated = others.filter((record) => isOtherVersion(record, latest!));
  if (outdated.length > 0) {
    await exchange.bucket.remove(outdated);
  }
}

/** What another context or an earlier process has stored counts as the oldest. */
const orderOf = (record: StoredRecord): number => record[ORDER] ?? 0;

/** Whether the first validator that both responses have shows that the file has changed. */
function isOtherVersion(one: StoredRecord, other: { readonly headers: string }): boolean {
  // A file may have thousands of parts, and nearly all of them end here.
  const etag = fieldOf(one.headers, 'etag');
  if (etag !== undefined && etag === fieldOf(other.headers, 'etag')) {
    return false;
  }
  const valuesOf = (name: string): (string | undefined)[] =>
    [one, other].map(({ headers }) => fieldOf(headers, name)?.replace(/^W\//, ''));
  const [coding, otherCoding] = valuesOf('content-encoding');
  // Servers give the compressed form of the same file another `ETag`.
  const names = coding === otherCoding ? ['etag', 'last-modified'] : ['last-modified'];
  const values = names.map(valuesOf).find((both) => !both.includes(undefined));
  return values !== undefined && values[0] !== values[1];
}
