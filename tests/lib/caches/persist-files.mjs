/** Helpers for the files that `persist: file(path)` writes. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const parent = fileURLToPath(new URL('../../../target/tmp', import.meta.url));
mkdirSync(parent, { recursive: true });
const folders = mkdtempSync(path.join(parent, 'persist-'));
process.on('exit', () => rmSync(folders, { recursive: true, force: true }));

/** Returns the path of a file in a new folder, which is removed when the process exits. */
export const newFile = () => path.join(mkdtempSync(`${folders}/`), 'cache.bin');

/** Returns the path of the journal of a file. */
export const journalOf = (name) => `${name}.tidecache-journal`;

/** Returns the path of a file's list of replaced keys. */
export const listOf = (name) => `${name}.tidecache-replaced`;

/**
 * Copies a file's folder, as a kill would leave it now, and returns the path of the file's copy.
 */
export function copyOf(name) {
  const copy = newFile();
  cpSync(path.dirname(name), path.dirname(copy), { recursive: true });
  return copy;
}

/** Returns the sorted names of all files in a file's folder. */
export const filesBeside = (name) => readdirSync(path.dirname(name)).sort();

/** Whether any file in the folder of the file `name` contains `text`. */
export const isOnDisk = (name, text) =>
  filesBeside(name).some((one) => readFileSync(path.join(path.dirname(name), one)).includes(text));

/** Sets and flushes enough entries that later changes are written to the journal. */
export async function fillUp(cache, count = 100) {
  await cache.setMany(Array.from({ length: count }, (_, at) => [`fill ${at}`, 'x'.repeat(200)]));
  await cache.flush();
}
