/**
 * A project with the frameworks of apps/package.json, which `cargo xtask test --only adapters`
 * installs, and the packed package.
 */
import { rm } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { inRoot, unpack, write } from '../../lib/projects/project.mjs';

/** The project's folder. */
export const project = inRoot('target/adapters');

const own = path.join(project, 'node_modules/tidecache');
await rm(own, { recursive: true, force: true });
await unpack(own);

/** Hono 5 needs Node 22, so the tests run with Hono 4 in Node 20, and once more in Node 24. */
const HONO = parseInt(process.versions.node) >= 22 ? 'hono5' : 'hono';

/** Imports a package, or a file of one, as an app of the project does. */
export async function load(wanted) {
  const name = wanted.replace(/^hono(?=$|\/)/, HONO);
  const file = `load-${name.replaceAll(/\W+/g, '-')}.mjs`;
  await write(project, { [file]: `export * from '${name}';\n` });
  return import(pathToFileURL(path.join(project, file)).href);
}
