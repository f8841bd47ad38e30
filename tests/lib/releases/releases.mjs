/** The releases: the folders of `tests/released` that hold what each has stored. */
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';

import { packageFile } from '../package.mjs';
import { longer } from '../random.mjs';
import {
  FIFTH,
  FOURTH,
  packageOf,
  releasedProject,
  root,
  SECOND,
  SIXTH,
  THIRD,
  VERSIONS,
} from './packages.mjs';

/** Their folders, the oldest first. */
export const RELEASES = VERSIONS;

/** Those that have the formats and cases which 0.1.1 has added. */
export const SINCE_SECOND = VERSIONS.slice(VERSIONS.indexOf(SECOND));

/** Those that have journals, parts in IndexedDB, and precaches for each scope. */
export const SINCE_THIRD = VERSIONS.slice(VERSIONS.indexOf(THIRD));

/** Those that have envelopes, markers, Next's log, and hints for eviction. */
export const SINCE_FOURTH = VERSIONS.slice(VERSIONS.indexOf(FOURTH));

/** Those that have `types`, hashed keys, responses of `routeCache`, and Next's build keys. */
export const SINCE_FIFTH = VERSIONS.slice(VERSIONS.indexOf(FIFTH));

/** Those that have the keys of nested routes and `varyBy`, and records of `expire`. */
export const SINCE_SIXTH = VERSIONS.slice(VERSIONS.indexOf(SIXTH));

/** Returns the first and the last of some releases, and all in `cargo xtask soak seeds`. */
export const ends = (releases) => longer([...new Set([releases[0], releases.at(-1)])], releases);

let scratches;

/** Returns a folder that goes when the process ends. */
export function scratch() {
  if (scratches === undefined) {
    mkdirSync(path.join(root, 'target/tmp'), { recursive: true });
    scratches = mkdtempSync(path.join(root, 'target/tmp/released-'));
    process.on('exit', () => rmSync(scratches, { recursive: true, force: true }));
  }
  return mkdtempSync(`${scratches}/`);
}

/** Returns the path of a copy of something that a release has stored. */
export function stored(release, name) {
  const copy = path.join(scratch(), name);
  cpSync(path.join(root, 'tests/released', release, 'data', name), copy, { recursive: true });
  return copy;
}

/** Imports an entry of today's package, such as `index` or `persist`. */
export const loadToday = (entry) => import(pathToFileURL(packageFile(`${entry}.js`)).href);

/** Returns the path of a file of a released package. */
export const releasedFile = (release, name) => path.join(packageOf(releasedProject(release)), name);

/** Imports an entry of a released package. */
export const loadReleased = (release, entry) =>
  import(pathToFileURL(releasedFile(release, `${entry}.js`)).href);
