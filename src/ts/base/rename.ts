/** Replaces a file in one step, also on Windows. */

import { nodeGlobals } from './platform.js';
import { pause } from './waiting.js';

/** The codes of Windows while another program, such as a virus scanner, has either file open. */
const IN_USE: readonly unknown[] = ['EPERM', 'EACCES', 'EBUSY'];
/** The pauses double up to this one, and add up to two seconds. */
const PAUSE_MAX_MS = 1_024;

/** Renames a file. On Windows it tries again for two seconds while a file is in use. */
export async function rename(
  files: { rename(from: string, to: string): Promise<void> },
  from: string,
  to: string,
): Promise<void> {
  const isWindows = nodeGlobals().process?.platform === 'win32';
  for (let ms = 4; ; ms *= 2) {
    try {
      await files.rename(from, to);
      return;
    } catch (error) {
      if (!isWindows || ms > PAUSE_MAX_MS || !IN_USE.includes((error as { code?: unknown }).code)) {
        throw error;
      }
    }
    await pause(ms);
  }
}
