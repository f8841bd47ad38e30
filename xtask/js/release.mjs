/**
 * Checks that a version is ready to be published. It publishes nothing.
 *
 *     node xtask/js/release.mjs              for a release: every check must pass
 *     node xtask/js/release.mjs --dry-run    at any time: tasks for the day of the release are
 *                                            listed, but do not fail the check
 *     node xtask/js/release.mjs --list       regenerates packaging/npm-files.txt
 *
 * `cargo xtask release` calls it after a build; pkg/ and the tarball must be there.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';

import { FOLDER, PACKAGES } from './node-packages.mjs';

const root = path.resolve(import.meta.dirname, '../..');
const inRoot = (...parts) => path.join(root, ...parts);
const read = (name) => readFile(inRoot(name), 'utf8');
const TARBALL = 'target/package/tidecache.tgz';
const COMMANDS = 'target/package/publish.sh';
/** The committed tarball. It is the one that is published, so npm has the same bytes. */
const keptPackage = (version) => `packaging/releases/tidecache-${version}.tgz`;
/** The file and the environment of the workflow that publishes. npm trusts it by these names. */
const [WORKFLOW, ENVIRONMENT] = ['release.yml', 'release'];
const NPM_LIST = 'packaging/npm-files.txt';

/** The files of the crate other than its sources. */
const CRATE_PAPERS = [
  ...['.cargo_vcs_info.json', 'CHANGELOG.md', 'Cargo.lock', 'Cargo.toml', 'Cargo.toml.orig'],
  ...['LICENSE-APACHE', 'LICENSE-MIT', 'LICENSE-THIRD-PARTY'],
  ...['docs/from-moka.md', 'docs/rust-cluster.md', 'docs/rust.md'],
  ...['examples/hit_ratio.rs', 'examples/native.rs'],
];

const failures = [];
const pending = [];

/** Records a failure unless `holds` is true. */
function check(holds, complaint) {
  if (!holds) failures.push(complaint);
}

/** Records a task for the day of the release unless `holds` is true. */
function expect(holds, task) {
  if (!holds) pending.push(task);
}

/** Runs a program of node_modules/.bin or of the system and returns what it prints. */
function run(program, ...words) {
  const env = { ...process.env, NO_COLOR: '1' };
  env.PATH = `${inRoot('node_modules/.bin')}${path.delimiter}${env.PATH}`;
  const options = { cwd: root, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] };
  return execFileSync(program, words, { ...options, maxBuffer: 2 ** 26 });
}

/** Runs `program`, and records a failure if it fails. */
function checkRun(program, ...words) {
  try {
    return run(program, ...words);
  } catch (error) {
    const said = `${error.stdout ?? ''}${error.stderr ?? ''}`.trim().slice(-1_500);
    failures.push(`${program} ${words.join(' ')}\n${said}`);
    return '';
  }
}

/** Checks that the version is the same everywhere, and that the changelog describes it. */
async function checkVersions() {
  const cargo = await read('Cargo.toml');
  const version = /^version = "([^"]+)"$/m.exec(cargo)?.[1];
  const lock = new RegExp(`name = "tidecache"\nversion = "${version}"\n`);
  const packed = JSON.parse(run('tar', '-xzOf', TARBALL, 'package/package.json'));
  check(/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version ?? ''), `the version of Cargo.toml: ${version}`);
  check(lock.test(await read('Cargo.lock')), `Cargo.lock does not have version ${version}`);
  check(packed.version === version, `the tarball has version ${packed.version}, not ${version}`);
  const changelog = await read('CHANGELOG.md');
  const [, unreleased = ''] = /^## Unreleased\n([^]*?)(?=^## |$(?![^]))/m.exec(changelog) ?? [];
  const isReleased = changelog.includes(`\n## ${version} - `);
  const hasLines = /^- /m.test(unreleased);
  check(
    isReleased || hasLines,
    `CHANGELOG.md says nothing of ${version}, nor of what is unreleased`,
  );
  expect(isReleased && !hasLines, `CHANGELOG.md: "## ${version} - DATE" over what is unreleased`);
  expect(existsSync(inRoot(keptPackage(version))), 'cargo xtask release --keep');
  const tags = (...words) => run('git', 'tag', '--list', ...words);
  const [tag, here] = [`v${version}`, ['--points-at', 'HEAD']];
  expect(tags(tag) === tags(tag, ...here), `${tag} is a tag of another commit already`);
  expect(tags('v*', ...here) === tags(tag, ...here), `the tag of this commit has to be ${tag}`);
  expect(run('git', 'status', '--porcelain') === '', 'commit the uncommitted changes');
  return packed;
}

/** Checks the manifests (license, repository, provenance), the workflow and the README. */
async function checkManifests(packed) {
  const cargo = await read('Cargo.toml');
  const { publishConfig } = packed;
  check(publishConfig?.provenance === true, 'pkg.json: publishConfig.provenance is not true');
  check(publishConfig?.access === 'public', "pkg.json: publishConfig.access is not 'public'");
  check(packed.license === 'MIT OR Apache-2.0', 'pkg.json: the license');
  check(packed.scripts === undefined, 'pkg.json: the package runs scripts');
  const needed = { ...packed.dependencies, ...packed.optionalDependencies };
  for (const name of PACKAGES) {
    check(!(name in { ...needed, ...packed.peerDependencies }), `pkg.json: depends on ${name}`);
  }
  check(cargo.includes('\nlicense = "MIT OR Apache-2.0"\n'), 'Cargo.toml: the license');
  check(/^rust-version = "1\.\d+"$/m.test(cargo), 'Cargo.toml: rust-version');
  // npm rejects a provenance whose repository differs from the one that ran the build.
  expect(packed.repository !== undefined, 'pkg.json: repository, which provenance needs');
  expect(/^repository = /m.test(cargo), 'Cargo.toml: repository');
  const workflow = await read(`.github/workflows/${WORKFLOW}`);
  for (const text of [`environment: ${ENVIRONMENT}\n`, 'id-token: write', `sh -ex ${COMMANDS}\n`]) {
    check(workflow.includes(text), `${WORKFLOW} lacks "${text.trim()}"`);
  }
  const readme = await read('packaging/README.md');
  expect(
    !readme.includes('not on npm yet'),
    'both READMEs and docs/start.md: say that it is on npm',
  );
}

/** Checks that the packed files match the expected lists, for npm and for crates.io. */
async function checkContents() {
  const files = listTarball();
  const listed = (await read(NPM_LIST)).trimEnd().split('\n');
  for (const file of files) check(listed.includes(file), `${file} is packed; ${NPM_LIST} lacks it`);
  for (const file of listed) check(files.includes(file), `${file} is listed, and not packed`);
  const words = ['package', '--list', '--offline', '--allow-dirty', '--package', 'tidecache'];
  const crate = checkRun('cargo', ...words)
    .trimEnd()
    .split('\n');
  const isSource = (file) => /^src\/[\w/-]+\.rs$/.test(file);
  const papers = crate.filter((file) => !isSource(file));
  check(crate.filter(isSource).length > 100, 'the crate has no sources');
  for (const file of papers) check(CRATE_PAPERS.includes(file), `${file} is in the crate`);
  for (const file of CRATE_PAPERS) check(papers.includes(file), `${file} is not in the crate`);
  return { npm: files.length, crate: crate.length };
}

/**
 * Checks that the packages of the native server exist and were built from this commit.
 * @param {string} version
 */
function checkNodePackages(version) {
  const commit = run('git', 'rev-parse', 'HEAD').trim();
  const isCurrent = (name) => {
    const tarball = `${FOLDER}/${name}.tgz`;
    if (!existsSync(inRoot(tarball))) return false;
    const packed = JSON.parse(run('tar', '-xzOf', tarball, 'package/package.json'));
    return packed.version === version && packed.gitHead === commit;
  };
  const lacking = PACKAGES.filter((name) => !isCurrent(name));
  expect(lacking.length === 0, `cargo xtask node-packages, for ${lacking.join(', ')}`);
}

/**
 * Returns the publish commands in order, each with a command that succeeds if it is already done.
 * The launcher comes after its binaries, since npm skips an optional dependency that does not exist
 * yet. It also comes after the crate, which its error messages mention.
 * @param {string} version
 */
function publishing(version) {
  const byNpm = (name, tarball) => ({
    // The package's `publishConfig` enables provenance.
    command: `npm publish ./${tarball}`,
    takesFlags: true,
    isDone: `npm view ${name}@${version} version | grep -q .`,
  });
  const crate = {
    command: 'cargo publish --package tidecache',
    isDone: `cargo info --registry crates-io tidecache@${version}`,
  };
  const server = PACKAGES.map((name) => byNpm(name, `${FOLDER}/${name}.tgz`));
  return [crate, ...server, byNpm('tidecache', keptPackage(version))];
}

/**
 * Returns the script that publishes. It passes its arguments to npm.
 * @param {string} version
 */
function scriptOf(version) {
  // A registry accepts a version only once, so a second run resumes where the first one failed.
  const lineOf = ({ command, isDone, takesFlags }) =>
    `${isDone} || ${command}${takesFlags ? ' "$@"' : ''}\n`;
  return publishing(version).map(lineOf).join('');
}

/**
 * Prints the workflow's commands, and the manual steps of docs/internals/maintaining.md.
 * @param {string} version
 */
function printCommands(version) {
  const print = (heading, commands) => console.log([heading, ...commands].join('\n        '));
  console.log(pending.length === 0 ? 'ready' : 'after that:');
  print('only if the packages are not on npm yet, publish them yourself:', [
    `sh -ex ${COMMANDS} --provenance=false`,
  ]);
  const trusted = `--file ${WORKFLOW} --env ${ENVIRONMENT} --allow-publish`;
  print(
    'only for their second version, let npm trust the workflow:',
    [...PACKAGES, 'tidecache'].map((name) => `npm trust github ${name} ${trusted}`),
  );
  print(
    `push the tag v${version}; the workflow runs those of these that are not done, in this order:`,
    publishing(version).map(({ command }) => command),
  );
}

function listTarball() {
  const files = run('tar', '-tzf', TARBALL).trimEnd().split('\n');
  return files.map((file) => file.replace('package/', '')).sort();
}

async function main(options) {
  if (options.includes('--list')) {
    await writeFile(inRoot(NPM_LIST), `${listTarball().join('\n')}\n`);
    return;
  }
  await rm(inRoot(COMMANDS), { force: true });
  const packed = await checkVersions();
  await checkManifests(packed);
  checkNodePackages(packed.version);
  const counts = await checkContents();
  checkRun('publint', '--strict', TARBALL);
  const modules = listTarball().filter((file) => file.endsWith('.wasm'));
  const excluded = ['--exclude-entrypoints', ...modules];
  checkRun('attw', TARBALL, '--profile', 'node16', ...excluded);
  console.log(checkRun('node', 'xtask/js/size.mjs').trimEnd());
  console.log(
    `version ${packed.version}, ${counts.npm} files for npm, ${counts.crate} in the crate`,
  );
  for (const task of pending) console.log(`to do   ${task}`);
  for (const failure of failures) console.log(`FAILED  ${failure}`);
  const isReady = failures.length === 0 && (options.includes('--dry-run') || pending.length === 0);
  if (isReady) {
    printCommands(packed.version);
    if (pending.length === 0) await writeFile(inRoot(COMMANDS), scriptOf(packed.version));
  }
  process.exitCode = isReady ? 0 : 1;
}

await main(process.argv.slice(2));
