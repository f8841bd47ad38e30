/**
 * Loads the built package for tests: the development bundle, or with `--all` the one that users
 * install.
 *
 * Each build of pkg/ is copied once to a folder below target/js-package, so that a rebuild does not
 * change what running tests load.
 */
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

const root = path.resolve(import.meta.dirname, '../..');
const built = path.join(root, 'pkg');

/**
 * The project folder that has `node_modules/tidecache`. Child processes of a test use the same
 * project as the test.
 */
export const project = process.env.TIDECACHE_PROJECT ?? install();

/** Returns the path of a file of the package. */
export function packageFile(name) {
  return path.join(project, 'node_modules/tidecache', name);
}

/** Imports the package as users do: `tidecache`, `tidecache/http`. */
export function load(name = 'tidecache') {
  return import(pathToFileURL(path.join(project, `${name.replaceAll('/', '-')}.mjs`)).href);
}

let copies = 0;

/** Imports a new instance of one of the package's modules, which has compiled no wasm yet. */
export function loadFresh(file = 'index.js') {
  return import(`${pathToFileURL(packageFile(file)).href}?copy=${++copies}`);
}

function install() {
  // The build writes package.json last, so its modification time identifies a finished build.
  const manifest = statSync(path.join(built, 'package.json'), { throwIfNoEntry: false });
  if (manifest === undefined) {
    throw new Error('pkg/ is not built; `cargo xtask test FILE` builds it and runs the file');
  }
  const state = String(manifest.mtimeMs);
  const folder = path.join(root, 'target/js-package', state);
  if (existsSync(folder)) {
    return folder;
  }
  mkdirSync(path.dirname(folder), { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  cpSync(built, path.join(draft, 'node_modules/tidecache'), { recursive: true });
  const entries = ['', '/slim', '/cluster', '/http', '/http/slim', '/bytes', '/lru', '/metrics'];
  for (const entry of [...entries, '/persist', '/channel', '/nats', '/redis-node', '/http/lite']) {
    const name = `tidecache${entry}`;
    const file = path.join(draft, `${name.replaceAll('/', '-')}.mjs`);
    writeFileSync(file, `export * from '${name}';\n`);
  }
  try {
    renameSync(draft, folder);
  } catch {
    // Another test file has made an identical copy first.
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}
