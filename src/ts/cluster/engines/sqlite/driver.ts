/**
 * The driver for SQLite. All processes are on one machine, so `Date.now()` is the storage's clock.
 * A statement never waits, so a write that begins before its deadline cannot arrive late.
 */

import type { Driver, DriverCall, DriverKeys, DriverRow, DriverWrite } from '../custom/driver.js';
import { GUARD_SHAPE } from '../custom/guard-row.js';
import { PAGE_KEYS, pageOf, rangeOf } from '../sql/listing.js';
import { Sweeper, type SweptTable } from '../sql/sweeper.js';
import { remainingTtl, storedTtl, type Table } from '../sql/table.js';
import type { Session, SqliteFile } from './file.js';

/** The parameter for a key. Keys may be empty, and some clients bind an empty array as NULL. */
const KEY = "coalesce(?, x'')";

const encoder = /* @__PURE__ */ new TextEncoder();

/** Returns the statements for a table. `used` is a counter, since writes share milliseconds. */
function statementsOf({ quoted: table }: Table) {
  const nextUsed = `(SELECT coalesce(max(used), 0) + 1 FROM ${table})`;
  const upsert = `
    INSERT INTO ${table} (version, expires, value, key, used) VALUES (?, ?, ?, ${KEY}, ${nextUsed})
    ON CONFLICT (key) DO UPDATE SET
      version = excluded.version, expires = excluded.expires, value = excluded.value,
      used = excluded.used`;
  const removeSome = (condition: string): string =>
    `DELETE FROM ${table} WHERE rowid IN (SELECT rowid FROM ${table} WHERE ${condition} LIMIT ?)`;
  // `length` does not read the value, unlike `substr`.
  const isGuard = `
    length(value) = ${GUARD_SHAPE.bytes} AND substr(value, 1, 4) = x'${GUARD_SHAPE.headHex}'`;
  return {
    select: `SELECT version, expires, value FROM ${table} WHERE key = ${KEY} AND expires > ?`,
    upsert,
    // For `ifAbsent`: an expired row counts as none.
    insert: `${upsert} WHERE expires <= ?`,
    update: `
      UPDATE ${table} SET version = ?, expires = ?, value = ?, used = ${nextUsed}
      WHERE key = ${KEY} AND expires > ? AND version = ?`,
    entryExpiry: `SELECT expires FROM ${table} WHERE key = ${KEY} AND NOT (${isGuard})`,
    delete: `DELETE FROM ${table} WHERE key = ${KEY}`,
    // One row, since a client needs only `get` and `run`. An x precedes each key.
    list: `
      SELECT coalesce(group_concat('x' || hex(key), ''), '') AS page FROM (
        SELECT key FROM ${table} WHERE key >= ${KEY} AND key < ? ORDER BY key LIMIT ${PAGE_KEYS})`,
    clear: `DELETE FROM ${table}`,
    removeExpired: removeSome('expires <= ?'),
    markUsed: `UPDATE ${table} SET used = ${nextUsed} WHERE key = ${KEY}`,
    findCutoff: `SELECT used FROM ${table} ORDER BY used DESC LIMIT 1 OFFSET ?`,
    removeUsedBefore: removeSome('used < ?'),
  };
}

/** The rows of a table in a SQLite file. */
export class SqliteDriver implements Driver {
  readonly name = 'sqlite';
  readonly #file: SqliteFile;
  readonly #table: Table;
  readonly #sql: ReturnType<typeof statementsOf>;
  readonly #sweeper: Sweeper;

  constructor(file: SqliteFile, table: Table) {
    this.#file = file;
    this.#table = table;
    this.#sql = statementsOf(table);
    this.#sweeper = new Sweeper(this.#sweptTable(), table.maxSize);
  }

  get(keys: readonly string[], { signal }: DriverCall): Promise<(DriverRow | undefined)[]> {
    return this.#file.read(signal, (session) => keys.map((key) => this.#select(session, key)));
  }

  async set(key: string, value: Uint8Array, write: DriverWrite): Promise<string | undefined> {
    const { ttl, ifAbsent, ifVersion, deadline, signal } = write;
    const version = crypto.randomUUID();
    const changes = await this.#file.write(signal, (session) => {
      const now = Date.now();
      if (now >= deadline) {
        return 0;
      }
      const row = [version, now + storedTtl(ttl), value, encoder.encode(key)];
      if (ifVersion !== undefined) {
        return session.run(this.#sql.update, ...row, now, ifVersion);
      }
      return ifAbsent
        ? session.run(this.#sql.insert, ...row, now)
        : session.run(this.#sql.upsert, ...row);
    });
    if (changes === 0) {
      return undefined;
    }
    this.#sweeper.noteWrite();
    return version;
  }

  /** Resolves with whether the key had an entry. A guard is removed too, but does not count. */
  delete(key: string, { signal }: DriverCall): Promise<boolean> {
    const bytes = encoder.encode(key);
    return this.#file.write(signal, (session) =>
      session.inTransaction(() => {
        const expires = Number(session.get(this.#sql.entryExpiry, bytes)?.['expires']);
        session.run(this.#sql.delete, bytes);
        return expires > Date.now();
      }),
    );
  }

  clear({ signal }: DriverCall): Promise<void> {
    return this.#file.write(signal, (session) => {
      session.inTransaction(() => {
        // This statement names no column, so it would also empty a table that has replaced ours.
        if (session.hasTable(this.#table)) {
          session.run(this.#sql.clear);
        }
      });
    });
  }

  listKeys(prefix: string, cursor: string | undefined, call: DriverCall): Promise<DriverKeys> {
    return this.#file.read(call.signal, (session) => {
      const page = session.get(this.#sql.list, ...rangeOf(prefix, cursor))!['page'] as string;
      return pageOf(page.split('x').slice(1));
    });
  }

  async close(): Promise<void> {
    await this.#sweeper.idle();
    this.#file.close();
  }

  #select(session: Session, key: string): DriverRow | undefined {
    const now = Date.now();
    const row = session.get(this.#sql.select, encoder.encode(key), now);
    if (row === undefined) {
      return undefined;
    }
    this.#sweeper.noteHit(key);
    const ttl = remainingTtl(Number(row['expires']) - now);
    return { value: row['value'] as Uint8Array, version: row['version'] as string, ttl };
  }

  #sweptTable(): SweptTable {
    const sql = this.#sql;
    const write = <T>(work: (session: Session) => T): Promise<T> => this.#file.sweep(work);
    return {
      removeExpired: (most) => write((session) => session.run(sql.removeExpired, Date.now(), most)),
      markUsed: (keys) =>
        write((session) => {
          session.inTransaction(() => {
            for (const key of keys) {
              session.run(sql.markUsed, encoder.encode(key));
            }
          });
        }),
      findCutoff: (count) =>
        write((session) => {
          const row = session.get(sql.findCutoff, count - 1);
          return row === undefined ? undefined : Number(row['used']);
        }),
      removeUsedBefore: (cutoff, most) =>
        write((session) => session.run(sql.removeUsedBefore, cutoff, most)),
    };
  }
}
