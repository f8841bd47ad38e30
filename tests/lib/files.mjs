/** File helpers that also work on Windows. */
import { copyFileSync, mkdirSync, readdirSync, symlinkSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/** Copies the files of a folder. On Windows, `cpSync` of Node 22 fails on paths beyond ASCII. */
export function copyFiles(from, to) {
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(from)) copyFileSync(path.join(from, name), path.join(to, name));
}

/** Whether symbolic links can be made. Windows allows it to administrators and in Developer Mode. */
export function hasLinks() {
  if (process.platform !== 'win32') return true;
  const link = path.join(tmpdir(), `tidecache-link-${process.pid}`);
  try {
    symlinkSync('nowhere', link);
    unlinkSync(link);
    return true;
  } catch {
    return false;
  }
}
