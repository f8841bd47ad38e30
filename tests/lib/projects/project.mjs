/**
 * Temporary projects below target/package-tests/, with the packed package in their node_modules.
 *
 * Nothing here reads pkg/ or src/, so the tests see exactly what users install. `TIDECACHE_TARBALL`
 * selects another tarball than the one from `cargo xtask build`.
 */
import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { access, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const root = fileURLToPath(new URL('../../..', import.meta.url));
export const inRoot = (...parts) => path.join(root, ...parts);
export const tarball = path.resolve(
  process.env.TIDECACHE_TARBALL ?? inRoot('target/package/tidecache.tgz'),
);

const execute = promisify(execFile);

/** The maximum number of characters of a failed program's output that an error shows. */
const SHOWN = 2000;

/** Runs a program, and resolves with its standard output. Rejects with its output if it fails. */
export async function run(program, args, { cwd = root, env = {} } = {}) {
  const options = {
    cwd,
    env: { ...process.env, NO_COLOR: '1', ...env },
    maxBuffer: 2 ** 26,
  };
  // Otherwise a child that uses `node:test` would report to this process's test runner.
  delete options.env.NODE_TEST_CONTEXT;
  try {
    return (await execute(program, args, options)).stdout;
  } catch (error) {
    const said = `${error.stdout ?? ''}${error.stderr ?? ''}`.trim() || error.message;
    // Keep the end: Node prints a minified bundle's whole source line before the error message.
    const end = said.length > SHOWN ? `…${said.slice(-SHOWN)}` : said;
    throw new Error(`${program} ${args.join(' ')} failed (${error.code}):\n${end}`);
  }
}

const requireTarball = () =>
  access(tarball).catch(() => {
    throw new Error(`${tarball} is not there: cargo xtask build`);
  });

/** Puts the tarball's files into `folder`. */
export async function unpack(folder) {
  await requireTarball();
  await mkdir(folder, { recursive: true });
  await run('tar', ['-xzf', tarball, '-C', folder, '--strip-components=1']);
}

/** Returns the files below `folder`, relative to it. */
async function filesBelow(folder) {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map((entry) => path.relative(folder, path.join(entry.parentPath, entry.name)));
}

/**
 * Puts the package into the node_modules of `project`, unless it is there. Several processes may do
 * so at once: each renames whole files into place, so none takes away what another is reading.
 */
export async function unpackOnce(project) {
  await requireTarball();
  const wanted = createHash('sha256')
    .update(await readFile(tarball))
    .digest('hex');
  const modules = path.join(project, 'node_modules');
  const stamp = '.tidecache-unpacked';
  if (wanted === (await readFile(path.join(modules, stamp), 'utf8').catch(() => ''))) return;
  await rm(path.join(modules, stamp), { force: true });

  const folder = path.join(modules, 'tidecache');
  const draft = path.join(project, `unpacking-${randomUUID()}`);
  await unpack(draft);
  const names = await filesBelow(draft);
  for (const name of names) {
    await mkdir(path.dirname(path.join(folder, name)), { recursive: true });
    await rename(path.join(draft, name), path.join(folder, name));
  }
  for (const name of await filesBelow(folder)) {
    if (!names.includes(name)) await rm(path.join(folder, name), { force: true });
  }
  await rm(draft, { recursive: true });
  await writeWhole(modules, { [stamp]: wanted });
}

/** Like `write`, for files that another process may be reading: it never sees a part of one. */
export async function writeWhole(folder, files) {
  for (const [name, text] of Object.entries(files)) {
    const draft = `${name}.${randomUUID()}`;
    await write(folder, { [draft]: text });
    await rename(path.join(folder, draft), path.join(folder, name));
  }
}

/** Writes `files` (name to text) below `folder`. */
export async function write(folder, files) {
  for (const [name, text] of Object.entries(files)) {
    const file = path.join(folder, name);
    await mkdir(path.dirname(file), { recursive: true });
    await writeFile(file, text);
  }
}

/** Recreates the project `name` with `files` and the package, and returns its folder. */
export async function makeProject(name, files = {}) {
  const folder = inRoot('target/package-tests', name);
  await rm(folder, { recursive: true, force: true });
  await unpack(path.join(folder, 'node_modules/tidecache'));
  const manifest = { name: 'app', private: true, dependencies: { tidecache: '*' } };
  await write(folder, { 'package.json': JSON.stringify(manifest), ...files });
  return folder;
}

/** Parses the last line of a program's output as JSON. */
export function lastJson(text) {
  return JSON.parse(text.trimEnd().split('\n').at(-1));
}
