/** The entry `tidecache/postgres`. */

export { postgresEngine } from '../cluster/engines/postgres/engine.js';
export type { PostgresOptions } from '../cluster/engines/postgres/engine.js';
export type { PostgresPool } from '../cluster/engines/postgres/pool.js';
export type { TableOptions } from '../cluster/engines/sql/table.js';
export type { Engine } from '../cluster/client/backend.js';
