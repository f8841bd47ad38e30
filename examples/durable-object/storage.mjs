/** A Durable Object that holds the rows of a cache, and the driver that calls it. */
import { DurableObject } from 'cloudflare:workers';

/** The TTL of a row that never expires, since a column cannot hold `Infinity`. */
const ENDLESS_MS = 2 ** 52;
/** How many expired rows a write removes. */
const SWEEP_ROWS = 10;

/** Keys are stored as bytes, because they may contain U+0000. The prefix avoids an empty blob. */
const bytesOf = (key) => new TextEncoder().encode(`k${key}`);

/** Stores the cache rows in SQLite. No method awaits anything, so each call is atomic. */
export class CacheRows extends DurableObject {
  #sql = this.ctx.storage.sql;

  constructor(context, env) {
    super(context, env);
    this.#sql.exec(`
      CREATE TABLE IF NOT EXISTS cache (
        key BLOB PRIMARY KEY, version TEXT NOT NULL, expires REAL NOT NULL, value BLOB NOT NULL
      );
      CREATE INDEX IF NOT EXISTS cache_expires ON cache (expires)`);
  }

  get(keys) {
    return keys.map((key) => this.#find(key));
  }

  set(key, value, { ttl, ifAbsent, ifVersion, deadline }) {
    const now = Date.now();
    if (now >= deadline) return undefined;
    if (ifAbsent && this.#find(key) !== undefined) return undefined;
    if (ifVersion !== undefined && this.#find(key)?.version !== ifVersion) return undefined;

    const version = crypto.randomUUID();
    const expires = now + Math.min(ttl, ENDLESS_MS);
    this.#sql.exec('REPLACE INTO cache VALUES (?, ?, ?, ?)', bytesOf(key), version, expires, value);
    this.#sql.exec(
      'DELETE FROM cache WHERE rowid IN (SELECT rowid FROM cache WHERE expires <= ? LIMIT ?)',
      now,
      SWEEP_ROWS,
    );
    return version;
  }

  delete(key) {
    const sql = 'DELETE FROM cache WHERE key = ? RETURNING expires';
    const [row] = this.#sql.exec(sql, bytesOf(key)).toArray();
    return row !== undefined && row.expires > Date.now();
  }

  clear() {
    this.#sql.exec('DELETE FROM cache');
  }

  #find(key) {
    const now = Date.now();
    const sql = 'SELECT version, expires, value FROM cache WHERE key = ? AND expires > ?';
    const [row] = this.#sql.exec(sql, bytesOf(key), now).toArray();
    if (row === undefined) return undefined;
    const leftMs = row.expires - now;
    const ttl = leftMs > ENDLESS_MS / 2 ? Infinity : leftMs;
    return { value: new Uint8Array(row.value), version: row.version, ttl };
  }
}

/** Returns a driver for the object called `name` in a binding of {@link CacheRows}. */
export function durableObjectDriver(binding, name) {
  // A stub belongs to the request that created it, so each call gets a new one.
  const rows = () => binding.getByName(name);
  return {
    name: 'durable-object',
    get: (keys) => rows().get(keys),
    // `signal` is left out, because it cannot be sent to a Durable Object.
    set: (key, value, { ttl, ifAbsent, ifVersion, deadline }) =>
      rows().set(key, value, { ttl, ifAbsent, ifVersion, deadline }),
    delete: (key) => rows().delete(key),
    clear: () => rows().clear(),
  };
}
