/**
 * Deliberate removals. A response that was requested before a removal is not stored after it, in
 * any page or worker, because it may belong to a user who has signed out.
 */

import { requestTimeOf, urlOf, type StoredRecord } from './record.js';

/** The entries to remove: those that match any of these fields. */
export interface RemovalFilter {
  readonly urls?: readonly string[];
  readonly prefix?: string | undefined;
  readonly tag?: string | undefined;
  readonly partition?: string;
}

/** A removal with its time; plain data, so that it can be sent to other contexts. */
export interface Removal extends RemovalFilter {
  readonly at: number;
}

/** As a filter's `partition`, it matches all that are a hash of credentials. No key can have it. */
export const OF_CREDENTIALS = '\n';
const HAS_CREDENTIALS = /^[\w+/]{43}=\n/;

/** Most removals that are remembered. The oldest one then applies to all earlier requests. */
const REMEMBERED_MAX = 256;

let last = 0;

/** Returns the time for a new request: later than all removals in this context. */
export function requestTime(): number {
  return (last = Math.max(last, Date.now()));
}

/** Returns a removal with the current time. */
export function removalOf(removed: RemovalFilter): Removal {
  const at = requestTime();
  last = at + 1;
  return { ...removed, at };
}

/** Whether a removal matches a record, whatever its time. */
export function matchesRemoval(
  removal: RemovalFilter,
  { url, key, tags }: Pick<StoredRecord, 'url' | 'key' | 'tags'>,
): boolean {
  const { urls, prefix, tag, partition } = removal;
  return (
    // A response that is found without its query also matches the URL without the query.
    urls?.some((one) => one === url || one === urlOf(key)) === true ||
    (prefix !== undefined && url.startsWith(prefix)) ||
    (tag !== undefined && tags.includes(tag)) ||
    (partition === OF_CREDENTIALS && HAS_CREDENTIALS.test(key)) ||
    key.slice(0, key.indexOf('\n')) === partition
  );
}

/** Returns the removals with `removal` appended, replacing an earlier one with its filter. */
export function withRemoval(removals: readonly Removal[], removal: Removal): readonly Removal[] {
  const { urls, prefix, tag, partition } = removal;
  const isSame = (one: Removal): boolean =>
    one.at <= removal.at &&
    one.prefix === prefix &&
    one.tag === tag &&
    one.partition === partition &&
    one.urls?.length === urls?.length &&
    !urls?.some((url, at) => url !== one.urls![at]);
  const others = removals.filter((one) => !isSame(one));
  return [...others, removal].slice(-REMEMBERED_MAX);
}

/**
 * Returns the removals with one for all URLs in place of those before a time, whose filters may
 * show what a user has done.
 */
export function joinedBefore(removals: readonly Removal[], time: number): readonly Removal[] {
  const earlier = removals.filter(({ at }) => at < time).map(({ at }) => at);
  const later = removals.filter(({ at }) => at >= time);
  return earlier.length > 0 ? [{ prefix: '', at: Math.max(...earlier) }, ...later] : removals;
}

/** Whether a removal applies to a record. `isNew`: the record was not stored before. */
export function isRemoved(
  removals: readonly Removal[],
  record: StoredRecord,
  isNew = false,
): boolean {
  if (removals.length === 0) {
    return false;
  }
  const hasOverflowed = isNew && removals.length === REMEMBERED_MAX;
  const requestedAt = requestTimeOf(record);
  return removals.some(
    (removal, at) =>
      requestedAt <= removal.at && ((hasOverflowed && at === 0) || matchesRemoval(removal, record)),
  );
}

/** Whether a removal may apply to a response that was requested at `askedAt`, whatever its tags. */
export function mayBeRemoved(
  removals: readonly Removal[],
  { url, key }: Pick<StoredRecord, 'url' | 'key'>,
  askedAt: number,
): boolean {
  const hasOverflowed = removals.length === REMEMBERED_MAX;
  const mayMatch = (removal: Removal, at: number): boolean =>
    (hasOverflowed && at === 0) ||
    removal.tag !== undefined ||
    matchesRemoval(removal, { url, key, tags: [] });
  return removals.some((removal, at) => askedAt <= removal.at && mayMatch(removal, at));
}
