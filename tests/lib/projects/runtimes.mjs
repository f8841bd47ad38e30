/** The paths and versions of the runtimes that the tests use. npm installs all but Node. */
import { createRequire } from 'node:module';

import { inRoot } from './project.mjs';

const require = createRequire(import.meta.url);

/** Returns the version of a development tool, as package-lock.json installed it. */
export const versionOf = (name) => require(inRoot('node_modules', name, 'package.json')).version;

const bin = (name) => inRoot('node_modules', name);

export const NODE = { program: process.execPath, version: process.versions.node };
export const DENO = { program: bin('.bin/deno'), version: versionOf('deno') };
export const BUN = { program: bin('.bin/bun'), version: versionOf('bun') };
export const WORKERD = { program: bin('.bin/workerd'), version: versionOf('workerd') };
