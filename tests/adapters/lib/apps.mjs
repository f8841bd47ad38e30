/**
 * A project with the frameworks of apps/package.json, which `cargo xtask test --only adapters`
 * installs, and the packed package. Test files share it and run side by side, so a file that two of
 * them write needs `writeWhole` or `ownFolder`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { inRoot, unpackOnce, writeWhole } from '../../lib/projects/project.mjs';
import { HONO } from '../../lib/servers/hono-server.mjs';

/** The project's folder. */
export const project = inRoot('target/adapters');

await unpackOnce(project);

/** Returns a new folder in the project, which is removed when this process ends. */
export function ownFolder(name) {
  const folder = mkdtempSync(path.join(project, `${name}-`));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Imports a package, or a file in it, as an app in the project would. */
export async function load(wanted) {
  const name = wanted.replace(/^hono(?=$|\/)/, HONO);
  const file = `load-${name.replaceAll(/\W+/g, '-')}.mjs`;
  await writeWhole(project, { [file]: `export * from '${name}';\n` });
  return import(pathToFileURL(path.join(project, file)).href);
}
