/** Test data for SQLite and PostgreSQL. `open(table, options)` returns a cache on one table. */
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';
import { compareEngine, fillEngine } from './caches.mjs';
import { compareEnvelopes, fillEnvelopes } from './envelopes.mjs';
import { compareLongKeys, fillLongKeys } from './long-keys.mjs';
import { compareTypedAndHashed, fillTypedAndHashed, TYPES } from './typed-and-hashed.mjs';
import { LONG } from './values.mjs';

/** Stores three tables: plain entries and envelopes, typed values and hashed keys, long keys. */
export async function fillTables(open) {
  const cache = open('tidecache');
  await fillEngine(cache);
  await fillEnvelopes(cache, LONG);
  await cache.close();
  const typed = open('typed', { types: TYPES });
  await fillTypedAndHashed(typed);
  await typed.close();
  const long = open('long_keys', { hashLongKeys: true });
  await fillLongKeys(long);
  await long.close();
}

/** Compares the tables with what {@link fillTables} has stored, and changes them. */
export async function compareTables(open) {
  const cache = open('tidecache');
  await compareEngine(cache);
  await compareEnvelopes(cache);
  await cache.close();
  const typed = open('typed', { types: TYPES });
  await compareTypedAndHashed(typed);
  await typed.close();
}

/** Compares the table of long keys, which releases have since 0.7.0. */
export async function compareLongKeysTable(open) {
  const long = open('long_keys', { hashLongKeys: true });
  await compareLongKeys(long);
  await long.close();
}

/** Resolves with `open` for a package, whose entries `load` imports, on `{ path }` or `{ pool }`. */
export async function opener(load, where) {
  const { DistributedCache } = await load('cluster');
  const { sqliteEngine } = await load('sqlite');
  const { postgresEngine } = await load('postgres');
  const engineOf = 'pool' in where ? postgresEngine : sqliteEngine;
  return (table, options) => {
    const engine = engineOf({ ...where, table });
    return new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS, ...options });
  };
}
