/** File helpers that also work on Windows. */
import { symlinkSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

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
