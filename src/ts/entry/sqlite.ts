/** The entry `tidecache/sqlite`. */

export { sqliteEngine } from '../cluster/engines/sqlite/engine.js';
export type { SqliteOptions } from '../cluster/engines/sqlite/engine.js';
export type { SqliteDatabase } from '../cluster/engines/sqlite/file.js';
export type { TableOptions } from '../cluster/engines/sql/table.js';
export type { Engine } from '../cluster/client/backend.js';
