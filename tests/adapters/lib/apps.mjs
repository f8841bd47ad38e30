/**
 * A project with the frameworks of apps/package.json, which `cargo xtask test --only adapters`
 * installs, and the packed package.
 */
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { inRoot, unpack, write } from '../../package/lib/project.mjs';

/** The project's folder. */
export const project = inRoot('target/adapters');

const own = path.join(project, 'node_modules/tidecache');
await rm(own, { recursive: true, force: true });
await unpack(own);

/** Imports a package, or a file of one, as an app of the project does. */
export async function load(name) {
  const file = `load-${name.replaceAll(/\W+/g, '-')}.mjs`;
  await write(project, { [file]: `export * from '${name}';\n` });
  return import(pathToFileURL(path.join(project, file)).href);
}
