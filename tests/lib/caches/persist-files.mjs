/** The files of `persist: file(path)`. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { copyFiles } from '../files.mjs';

const parent = fileURLToPath(new URL('../../../target/tmp', import.meta.url));
mkdirSync(parent, { recursive: true });
const folders = mkdtempSync(path.join(parent, 'persist-'));
process.on('exit', () => rmSync(folders, { recursive: true, force: true }));

/** Returns the path of a file in a new folder, which goes when the process ends. */
export const newFile = () => path.join(mkdtempSync(`${folders}/`), 'cache.bin');

/** Returns the path of the journal of a file. */
export const journalOf = (name) => `${name}.tidecache-journal`;

/** Returns the path of a copy of a file and of all beside it: what a kill would leave now. */
export function copyOf(name) {
  const copy = newFile();
  copyFiles(path.dirname(name), path.dirname(copy));
  return copy;
}

/** Returns the names of the files beside a file, its own included. */
export const filesBeside = (name) => readdirSync(path.dirname(name)).sort();

/** Whether a file, or one beside it, contains a text. */
export const isOnDisk = (name, text) =>
  filesBeside(name).some((one) => readFileSync(path.join(path.dirname(name), one)).includes(text));

/** Sets so many entries that later changes go to the journal, and stores them. */
export async function fillUp(cache, count = 100) {
  await cache.setMany(Array.from({ length: count }, (_, at) => [`fill ${at}`, 'x'.repeat(200)]));
  await cache.flush();
}
