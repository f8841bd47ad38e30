/** Collects the licenses of the third-party code in the `tidecache-node` binary. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

const root = path.resolve(import.meta.dirname, '../..');

/** Also matches in subfolders, where crates keep the licenses of vendored code. */
const LICENSE_FILE = /(^|\/)(licen[sc]e|copying|copyright|notice)(?![^/]*\.rs$)[^/]*$/i;
const RULE = '='.repeat(80);

/**
 * Returns the text of LICENSE-THIRD-PARTY for the binary of a Rust target. Identical texts appear
 * once, below the names of all their crates.
 * @param {string} target
 * @returns {string}
 */
export function thirdPartyLicenses(target) {
  /** @type {Map<string, Set<string>>} */
  const cratesByText = new Map();
  for (const crate of linkedCrates(target)) {
    for (const text of licensesOf(crate)) {
      const crates = cratesByText.get(text) ?? new Set();
      cratesByText.set(text, crates.add(`${crate.name} ${crate.version} (${crate.license})`));
    }
  }
  const runtimes = ['rust', ...(target.endsWith('-musl') ? ['musl'] : [])];
  const sections = [
    ...runtimes.map((name) => read(root, `packaging/tidecache-node/licenses/${name}.txt`)),
    ...[...cratesByText].map(([text, crates]) => `${[...crates].join('\n')}\n\n${text}`),
  ];
  const head = 'tidecache-node holds the following code of others.';
  return `${[head, ...sections].join(`\n\n${RULE}\n`)}\n`;
}

/**
 * @typedef {{ name: string, version: string, license: string, manifest_path: string }} Crate
 * @param {string} target
 * @returns {Crate[]} the crates whose code is linked, without our own
 */
function linkedCrates(target) {
  const cargo = (command, ...words) =>
    execFileSync('cargo', [command, '--quiet', '--locked', '--features', 'node', ...words], {
      cwd: root,
      encoding: 'utf8',
      maxBuffer: 2 ** 26,
    });
  // `cargo metadata` also lists crates that only test features enable, so filter with `cargo tree`.
  const edges = ['--edges', 'normal,no-proc-macro', '--prefix', 'none'];
  const tree = cargo('tree', '--package', 'tidecache', '--target', target, ...edges);
  const linked = new Set(tree.match(/^\S+ v\S+/gm));
  const { packages } = JSON.parse(
    cargo('metadata', '--format-version', '1', '--filter-platform', target),
  );
  return packages.filter(
    ({ name, version, source }) => source !== null && linked.has(`${name} v${version}`),
  );
}

/**
 * @param {Crate} crate
 * @returns {string[]}
 */
function licensesOf(crate) {
  const folder = path.dirname(crate.manifest_path);
  const files = readdirSync(folder, { recursive: true }).filter((file) => LICENSE_FILE.test(file));
  if (files.length > 0) return files.sort().map((file) => read(folder, file));
  // Apache-2.0 is the only license whose text names no copyright holder.
  if (crate.license.split(' OR ').includes('Apache-2.0')) {
    return ['Under the Apache License, Version 2.0, which is in LICENSE-APACHE.'];
  }
  throw new Error(`${crate.name} ${crate.version} has no file of its license ${crate.license}`);
}

/** @type {(folder: string, file: string) => string} */
const read = (folder, file) =>
  readFileSync(path.join(folder, file), 'utf8').replaceAll('\r\n', '\n').trimEnd();
