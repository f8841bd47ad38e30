/** The files of a release that `fill(file)` writes and `compare(file)` verifies, by name. */
import { compareMembers, fillMembers, withRoutesFile } from './routes.mjs';
import { compareTemporal, fillTemporal } from './temporal.mjs';
import { compareUpstash, fillUpstash } from './upstash.mjs';

export const FILES_WITH_CHECKS = {
  'route-members.bin': {
    fill: (file) => withRoutesFile(file, 0, fillMembers),
    compare: (file) => withRoutesFile(file, 60_000, compareMembers),
  },
  'temporal.bin': { fill: fillTemporal, compare: compareTemporal },
  'upstash.json': { fill: fillUpstash, compare: compareUpstash },
};
