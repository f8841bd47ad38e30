/** The package of a release and today's, side by side. */
import { FIRST } from '../../api/lib/packages.mjs';
import { loadReleased } from '../../data/lib/releases.mjs';

export { loadToday as today } from '../../data/lib/releases.mjs';

/** Imports an entry of a released package by its file, such as `cluster`. */
export const released = (entry, version = FIRST) => loadReleased(version, entry);
