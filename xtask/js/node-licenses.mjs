/** The licenses of the code of others in the binary of `tidecache-node`. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');

/** Crates that hold code of others have its licenses in subfolders. */
const LICENSE_FILE = /(^|\/)(licen[sc]e|copying|copyright|notice)(?![^/]*\.rs$)[^/]*$/i;
const RULE = '='.repeat(80);

/**
 * Returns the text of LICENSE-THIRD-PARTY for the binary of a target of Rust. Equal texts stand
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
  // The graph of `cargo metadata` also has what only the features of tests bring.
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
  // This is the one license whose text names no holder.
  if (crate.license.split(' OR ').includes('Apache-2.0')) {
    return ['Under the Apache License, Version 2.0, which is in LICENSE-APACHE.'];
  }
  throw new Error(`${crate.name} ${crate.version} has no file of its license ${crate.license}`);
}

/** @type {(folder: string, file: string) => string} */
const read = (folder, file) =>
  readFileSync(path.join(folder, file), 'utf8').replaceAll('\r\n', '\n').trimEnd();
