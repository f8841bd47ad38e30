/**
 * The caches that are compared, each as `getOrSet(key, loader, tags)`. `place` is the URL of a
 * PostgreSQL database, or the path of a SQLite file without its ending.
 *
 * The rivals get the settings that Tidecache has by default: an unlogged table, and WAL mode without
 * a flush for each write. Otherwise their misses would measure the disk.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';

const isPostgres = (place) => place.startsWith('postgres://');

/** Resolves with a `DistributedCache` of the package in `folder`. */
export async function openTidecache({ folder, place, table }) {
  const load = (file) => import(pathToFileURL(path.join(folder, file)).href);
  const { DistributedCache } = await load('cluster-lite.js');
  let engine;
  if (isPostgres(place)) {
    const { Pool } = await import('pg');
    const pool = new Pool({ connectionString: place, idleTimeoutMillis: 0 });
    engine = (await load('postgres.js')).postgresEngine({ pool, table });
  } else {
    engine = (await load('sqlite.js')).sqliteEngine({ path: `${place}-tidecache.db`, table });
  }
  return new DistributedCache({ engine, timeout: '30s' });
}

async function tidecache({ ttl, ...where }) {
  const cache = await openTidecache(where);
  return (key, loader, tags) => cache.getOrSet(key, loader, tags ? { ttl, tags } : { ttl });
}

async function bentocache({ place, ttl }) {
  const { BentoCache, bentostore } = await import('bentocache');
  const { knexDriver } = await import('bentocache/drivers/knex');
  const { default: knex } = await import('knex');
  const pool = { min: 0, max: 10, idleTimeoutMillis: 1e7 };
  const file = { filename: `${place}-bentocache.db` };
  const connection = isPostgres(place)
    ? knex({ client: 'pg', connection: place, pool })
    : knex({ client: 'better-sqlite3', connection: file, useNullAsDefault: true });
  if (!isPostgres(place)) {
    await connection.raw('PRAGMA journal_mode = WAL');
    await connection.raw('PRAGMA synchronous = NORMAL');
  }
  const store = bentostore().useL2Layer(knexDriver({ connection, pruneInterval: '1h' }));
  const cache = new BentoCache({ default: 'store', stores: { store } });
  await cache.has({ key: 'creates the table' });
  if (isPostgres(place)) await connection.raw('ALTER TABLE bentocache SET UNLOGGED');
  return (key, factory, tags) => cache.getOrSet({ key, factory, ttl, ...(tags && { tags }) });
}

async function keyv({ place, ttl }) {
  const { Keyv } = await import('keyv');
  let store;
  if (isPostgres(place)) {
    const { KeyvPostgres } = await import('@keyv/postgres');
    store = new KeyvPostgres({ uri: place, useUnloggedTable: true, idleTimeoutMillis: 0 });
  } else {
    const { KeyvSqlite } = await import('@keyv/sqlite');
    const uri = `sqlite://${place}-keyv.db`;
    store = new KeyvSqlite({ uri, wal: true, driver: 'better-sqlite3', busyTimeout: 5000 });
  }
  const cache = new Keyv({ store, throwOnErrors: true });
  await cache.get('creates the table');
  return async (key, loader) => {
    let value = await cache.get(key);
    if (value === undefined) {
      value = await loader();
      await cache.set(key, value, ttl);
    }
    return value;
  };
}

export const CONTESTANTS = { Tidecache: tidecache, BentoCache: bentocache, Keyv: keyv };
