/** The peak memory of this process. */
import { readFileSync } from 'node:fs';

/** Returns the most resident memory that this process has had, in bytes. */
export function peakBytes() {
  if (process.platform !== 'linux') return 1024 * process.resourceUsage().maxRSS;
  // On Linux, `maxRSS` starts at the memory of the parent process.
  const [, kibibytes] = /^VmHWM:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'));
  return 1024 * Number(kibibytes);
}
