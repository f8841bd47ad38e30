/**
 * The version of stored formats. Data of a newer version, of another program or in an unreadable
 * file is never overwritten. docs/internals/stored-formats.md lists the formats and says how a new
 * one is named.
 */

import { CacheError } from './errors.js';

/** The version of every stored format. Data without a version has this one. */
export const FORMAT = 1;

/** Returns the error for stored data that must not be overwritten. */
export function foreign(what: string): CacheError {
  return new CacheError('ERR_CACHE_FORMAT', `${what}, or store elsewhere`);
}

/** Returns the message that stored data has a newer version, and what to do. */
export function newer(version: number): string {
  return `is of version ${version}, and this package reads ${FORMAT}: update tidecache`;
}

/** Throws if stored data has a newer version. */
export function checkFormat(version: number | undefined): void {
  if (version! > FORMAT) {
    throw foreign(`stored data ${newer(version!)}`);
  }
}

/** Whether an error, or its cause, means that stored data must not be overwritten. */
export function isForeign(error: unknown): boolean {
  const says = (of: unknown): boolean => (Object(of) as CacheError).code === 'ERR_CACHE_FORMAT';
  return says(error) || says((Object(error) as CacheError).cause);
}
