/** Files of SQLite, and the clients that open them. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { DatabaseSync } from 'node:sqlite';

import { requireApp } from './postgres.mjs';

/** For each SQLite library, the value of the `open` option of `sqliteEngine`. */
export const OPENERS = {
  'node:sqlite': undefined,
  'better-sqlite3': (file) => new (requireApp('better-sqlite3'))(file),
};

let folder;
let files = 0;

/** Returns the path of a file that does not exist. It is removed when the process ends. */
export function newFile() {
  if (folder === undefined) {
    folder = mkdtempSync(path.join(tmpdir(), 'tidecache-sqlite-'));
    process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  }
  return path.join(folder, `cache ${files++}.db`);
}

const openBuiltin = (file) => new DatabaseSync(file);

/**
 * Returns another connection to a file, which is closed when the test ends. Two libraries in one
 * process do not see each other's locks, so it needs the cache's `open`.
 */
export function connectTo(t, file, open = openBuiltin) {
  const database = open(file);
  t.after(() => database.close());
  return database;
}
