/** The paths and versions of the runtimes that the tests use, which npm installs. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';

import { inRoot, run } from './project.mjs';

const require = createRequire(import.meta.url);

/** Returns the version of a development tool, as package-lock.json installed it. */
export const versionOf = (name) => require(inRoot('node_modules', name, 'package.json')).version;

const bin = (name) => inRoot('node_modules', name);

/** The tests use the running Node, and on Linux x64 also Node 22 and 24 from npm. */
const linux = process.platform === 'linux' && process.arch === 'x64';
const lines = linux ? [bin('node-22/bin/node'), bin('node-24/bin/node')] : [];
export const NODES = await Promise.all(
  [process.execPath, ...lines].map(async (program) => ({ program, version: await ask(program) })),
);

export const DENO = { program: bin('.bin/deno'), version: versionOf('deno') };
export const BUN = { program: bin('.bin/bun'), version: versionOf('bun') };
export const WORKERD = { program: bin('.bin/workerd'), version: versionOf('workerd') };

/** Returns the version of a Node binary, without the leading `v`. */
async function ask(program) {
  if (!existsSync(program)) {
    throw new Error(`${program} is not there: npm ci --include=optional`);
  }
  return (await run(program, ['--version'])).trim().slice(1);
}
