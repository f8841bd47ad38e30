/**
 * Makes the npm packages of the native server in target/node-packages: one for each platform, with
 * its release build, and `tidecache-node`, whose launcher runs the one that is installed.
 *
 *     node xtask/js/node-packages.mjs [PLATFORM ...]      all platforms unless some are named
 *
 * `cargo xtask node-packages` calls it.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { readVersion } from './manifest.mjs';
import { thirdPartyLicenses } from './node-licenses.mjs';

const root = path.resolve(import.meta.dirname, '../..');
const inRoot = (...parts) => path.join(root, ...parts);
const version = await readVersion();

const LAUNCHER = 'tidecache-node';

/** Where the tarballs go. A build of `tidecache` leaves it alone. */
export const FOLDER = 'target/node-packages';

/** The oldest glibc that the documentation promises. A build on Debian 12 needs no later one. */
const GLIBC = '2.34';

/**
 * @typedef {object} Platform
 * @property {string} name the name that the launcher uses
 * @property {string} target the Rust target
 * @property {string} cpu the `cpu` field of package.json
 * @property {string} libc the `libc` field of package.json
 * @property {string} compiler the C compiler, for ring; also the linker if it is a cross compiler
 * @property {string} debian the Debian packages that provide the compiler on x64
 */

/** @type {Platform[]} */
export const PLATFORMS = [
  {
    name: 'linux-x64-gnu',
    target: 'x86_64-unknown-linux-gnu',
    cpu: 'x64',
    libc: 'glibc',
    compiler: 'x86_64-linux-gnu-gcc',
    debian: 'gcc',
  },
  {
    name: 'linux-arm64-gnu',
    target: 'aarch64-unknown-linux-gnu',
    cpu: 'arm64',
    libc: 'glibc',
    compiler: 'aarch64-linux-gnu-gcc',
    debian: 'gcc-aarch64-linux-gnu libc6-dev-arm64-cross',
  },
  {
    name: 'linux-x64-musl',
    target: 'x86_64-unknown-linux-musl',
    cpu: 'x64',
    libc: 'musl',
    compiler: 'x86_64-linux-musl-gcc',
    debian: 'musl-tools',
  },
];

/** The names of all packages in publishing order. The launcher needs the others, so it is last. */
export const PACKAGES = [...PLATFORMS.map(({ name }) => `${LAUNCHER}-${name}`), LAUNCHER];

/**
 * Packs the binary of a platform, and returns the path of the tarball in `folder`.
 * @param {Platform} platform
 * @param {string} binary
 * @param {string} folder
 * @param {{ level?: number }} [options] the gzip level
 * @returns {string}
 */
export function packPlatform(platform, binary, folder, options) {
  const manifest = {
    ...manifestOf(`${LAUNCHER}-${platform.name}`),
    description: `The binary of ${LAUNCHER} for ${platform.name}`,
    os: ['linux'],
    cpu: [platform.cpu],
    libc: [platform.libc],
    // For the launcher: npm does not compare versions of libc.
    glibc: platform.libc === 'glibc' ? GLIBC : undefined,
    // Yarn otherwise leaves the binary in an archive.
    preferUnplugged: true,
  };
  const files = {
    [LAUNCHER]: fs.readFileSync(binary),
    'LICENSE-THIRD-PARTY': thirdPartyLicenses(platform.target),
    'README.md': `# ${manifest.name}\n\n${manifest.description}. Install \`${LAUNCHER}\`.\n`,
  };
  return pack(manifest, files, folder, options);
}

/**
 * Packs the launcher, and returns the path of the tarball in `folder`.
 * @param {string} folder
 * @returns {string}
 */
export function packLauncher(folder) {
  const manifest = {
    ...manifestOf(LAUNCHER),
    description: 'The native server of Tidecache: a cluster node, and a cache for Redis clients',
    keywords: ['cache', 'server', 'cluster', 'redis', 'tidecache'],
    type: 'commonjs',
    bin: { [LAUNCHER]: 'launcher.cjs' },
    engines: { node: '>=26' },
    optionalDependencies: Object.fromEntries(PACKAGES.slice(0, -1).map((name) => [name, version])),
  };
  const own = ['tidecache-node/launcher.cjs', 'tidecache-node/README.md'];
  const files = [...own, 'tidecache-node.service', 'node.toml'].map((file) => [
    path.basename(file),
    fs.readFileSync(inRoot('packaging', file)),
  ]);
  return pack(manifest, Object.fromEntries(files), folder);
}

/**
 * Returns the fields that all these packages have.
 * @param {string} name
 */
function manifestOf(name) {
  const { license, repository, publishConfig } = JSON.parse(fs.readFileSync(inRoot('pkg.json')));
  const git = (...words) => execFileSync('git', words, { cwd: root, encoding: 'utf8' }).trim();
  // A release accepts only packages that were built from its own commit.
  const gitHead = git('status', '--porcelain') === '' ? git('rev-parse', 'HEAD') : undefined;
  return { name, version, license, repository, publishConfig, gitHead };
}

/**
 * @param {{ name: string }} manifest
 * @param {Record<string, string | Buffer>} files in addition to the manifest and our licenses
 * @param {string} folder
 * @param {{ level?: number }} [options]
 * @returns {string}
 */
function pack(manifest, files, folder, { level = 9 } = {}) {
  const draft = fs.mkdtempSync(path.join(tmpdir(), 'tidecache-'));
  const all = { 'package.json': `${JSON.stringify(manifest, undefined, 2)}\n`, ...files };
  for (const name of ['LICENSE-APACHE', 'LICENSE-MIT']) all[name] = fs.readFileSync(inRoot(name));
  try {
    fs.mkdirSync(path.join(draft, 'package'));
    for (const [name, content] of Object.entries(all)) {
      const file = path.join(draft, 'package', name);
      fs.writeFileSync(file, content);
      fs.chmodSync(file, [LAUNCHER, 'launcher.cjs'].includes(name) ? 0o755 : 0o644);
    }
    const names = Object.keys(all).map((name) => `package/${name}`);
    const tar = execFileSync('tar', ['-cf', '-', ...names], { cwd: draft, maxBuffer: 2 ** 30 });
    const tarball = path.join(folder, `${manifest.name}.tgz`);
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(tarball, gzipSync(tar, { level }));
    return tarball;
  } finally {
    fs.rmSync(draft, { recursive: true });
  }
}

/**
 * Returns the commands that install what the build for a platform lacks.
 * @param {Platform} platform
 * @returns {string[]}
 */
function missingTools({ target, compiler, debian }) {
  const words = ['--print', 'target-libdir', '--target', target];
  const std = execFileSync('rustc', words, { cwd: root, encoding: 'utf8' }).trim();
  return [
    ...(fs.existsSync(std) ? [] : [`rustup target add ${target}`]),
    ...(spawnSync(compiler, ['--version']).status === 0 ? [] : [`apt-get install ${debian}`]),
  ];
}

/**
 * Makes the release build for a platform and returns the path of the binary.
 * @param {Platform} platform
 * @returns {string}
 */
function build({ target, compiler, libc }) {
  const name = target.replaceAll('-', '_');
  const env = { ...process.env, [`CC_${name}`]: compiler };
  // Rust ships its own musl, so any linker for the CPU architecture works for a musl target.
  if (libc === 'glibc') env[`CARGO_TARGET_${name.toUpperCase()}_LINKER`] = compiler;
  const words = ['build', '--release', '--locked', '--features', 'node', '--bin', LAUNCHER];
  execFileSync('cargo', [...words, '--target', target], { cwd: root, env, stdio: 'inherit' });
  const folder = path.resolve(root, process.env.CARGO_TARGET_DIR ?? 'target');
  const binary = path.join(folder, target, 'release', LAUNCHER);
  const versions = fs.readFileSync(binary, 'latin1').match(/(?<=\0GLIBC_)2\.[\d.]+/g) ?? [];
  const later = versions.find((one) => one.localeCompare(GLIBC, 'en', { numeric: true }) > 0);
  if (later !== undefined) {
    throw new Error(`${binary} needs glibc ${later}, not ${GLIBC}: build it on Debian 12`);
  }
  return binary;
}

/** @param {string[]} names of platforms */
function main(names) {
  const known = PLATFORMS.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new Error(`no platform \`${unknown}\`: ${known.join(', ')}`);
  const chosen = PLATFORMS.filter(({ name }) => names.length === 0 || names.includes(name));
  const missing = chosen.flatMap(missingTools);
  if (missing.length > 0) throw new Error(`tools are missing; run\n  ${missing.join('\n  ')}`);
  const folder = inRoot(FOLDER);
  const tarballs = chosen.map((platform) => packPlatform(platform, build(platform), folder));
  for (const tarball of [...tarballs, packLauncher(folder)]) {
    const kilobytes = Math.ceil(fs.statSync(tarball).size / 1_000);
    console.log(`${path.relative(root, tarball)}, ${kilobytes} kB`);
  }
}

if (import.meta.main) {
  try {
    main(process.argv.slice(2));
  } catch (error) {
    console.error(error.message);
    process.exitCode = 1;
  }
}
