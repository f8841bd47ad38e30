/** Imports a released package and the current one side by side. */
import { FIRST } from '../../../lib/releases/packages.mjs';
import { loadReleased } from '../../../lib/releases/releases.mjs';

export { loadToday as today } from '../../../lib/releases/releases.mjs';

/** Imports an entry of a released package by its file, such as `cluster`. */
export const released = (entry, version = FIRST) => loadReleased(version, entry);
