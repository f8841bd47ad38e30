/** What people get who install from the repository: a fork, or a commit that is no release. */
import assert from 'node:assert/strict';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { homedir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { rootManifest } from '../../xtask/js/manifest.mjs';
import { EXPECTED } from './lib/contract.mjs';
import { inRoot, lastJson, root, run, write } from './lib/project.mjs';
import { commonScript, moduleScript } from './lib/scripts.mjs';

const folder = inRoot('target/package-tests/git');
const repository = path.join(folder, 'tidecache-under-test.git');
const url = `file://${repository}`;
const compiled = path.join(folder, 'cargo');
const env = { CARGO_TARGET_DIR: compiled };

/** The modules that are built already, and what they were made from: nobody compiles them again. */
const BUILT = ['target/wasm', 'target/xtask/stamps'];
const BINDGEN = 'target/xtask/tools/bin/bind';

// A repository of the files as they are now, committed or not.
before(async () => {
  await rm(folder, { recursive: true, force: true });
  await write(folder, { link: inRoot(BINDGEN) });
  const moment = '2000-01-01T00:00:00Z';
  const who = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
  const git = (...words) =>
    run('git', [`--git-dir=${repository}`, `--work-tree=${root}`, ...who, ...words], {
      // The same files are the same commit.
      env: { GIT_AUTHOR_DATE: moment, GIT_COMMITTER_DATE: moment },
    });
  await git('init', '--quiet');
  await git('add', '--all');
  await git('add', '--force', ...BUILT);
  const link = (await git('hash-object', '-w', path.join(folder, 'link'))).trim();
  await git('update-index', '--add', '--cacheinfo', `120000,${link},${BINDGEN}`);
  await git('commit', '--quiet', '--message=as it is');
  // What the crate needs is compiled already; links let cargo find it, and add to it elsewhere.
  const from = path.resolve(root, process.env.CARGO_TARGET_DIR ?? 'target', 'debug');
  const parts = ['deps', 'build', '.fingerprint'].map((name) => path.join(from, name));
  await mkdir(path.join(compiled, 'debug'), { recursive: true });
  await run('cp', ['-al', ...parts, path.join(compiled, 'debug')]);
});

// Cargo keeps clones for ever.
after(async () => {
  await rm(compiled, { recursive: true, force: true });
  const kept = path.join(process.env.CARGO_HOME ?? path.join(homedir(), '.cargo'), 'git');
  for (const kind of ['db', 'checkouts']) {
    const names = await readdir(path.join(kept, kind)).catch(() => []);
    for (const name of names.filter((one) => one.startsWith('tidecache-under-test')))
      await rm(path.join(kept, kind, name), { recursive: true });
  }
});

test('the manifest in the root is made from pkg.json', async () => {
  const text = await readFile(inRoot('package.json'), 'utf8');
  assert.equal(text, await rootManifest(), 'node xtask/js/manifest.mjs writes it anew');
});

test("README's command builds the package from git and brings it alone", async () => {
  const app = path.join(folder, 'app');
  await write(app, {
    'package.json': '{ "name": "app", "private": true }',
    'app.mjs': moduleScript(),
    'app.cjs': commonScript(),
  });
  const readme = await readFile(inRoot('README.md'), 'utf8');
  const [, command] = /^npm (install .*)file:\/\/\/PATH\/OF\/THE\/CLONE$/m.exec(readme);
  const words = `${command}${url}`.split(' ');
  await run('npm', [...words, '--no-audit', '--no-fund'], { cwd: app, env });
  const installed = await readdir(path.join(app, 'node_modules'));
  assert.deepEqual(
    installed.filter((name) => !name.startsWith('.')),
    ['tidecache'],
  );
  const listed = await readFile(inRoot('packaging/npm-files.txt'), 'utf8');
  const built = await readdir(path.join(app, 'node_modules/tidecache/pkg'));
  assert.deepEqual(built.sort(), listed.trimEnd().split('\n').sort());
  for (const name of built) {
    const [theirs, ours] = [path.join(app, 'node_modules/tidecache'), root].map((base) =>
      readFile(path.join(base, 'pkg', name)),
    );
    assert.ok((await theirs).equals(await ours), `${name} is not that of the release`);
  }
  for (const file of ['app.mjs', 'app.cjs'])
    assert.deepEqual(lastJson(await run(process.execPath, [file], { cwd: app })), EXPECTED);
});

test("npm's page begins as the README does, without the links to the manual", async () => {
  const [ours, npms] = await Promise.all(
    ['README.md', 'packaging/README.md'].map(async (name) => {
      const text = await readFile(inRoot(name), 'utf8');
      return text.slice(0, text.indexOf('\n## '));
    }),
  );
  assert.equal(npms, ours.replaceAll(/\[([^\]]+)\]\(docs\/[^)]*\)/g, '$1'));
});

test('who has no Rust is told so', async () => {
  const prepare = run(process.execPath, ['xtask/js/prepare.mjs'], { env: { PATH: '' } });
  await assert.rejects(prepare, /needs Rust: .*rustup/);
});

test('cargo add takes the crate from git', async () => {
  const app = path.join(folder, 'crate');
  await write(app, {
    'Cargo.toml': '[package]\nname = "app"\nedition = "2024"\n\n[workspace]\n',
    'src/main.rs': `fn main() {
    let mut cache = tidecache::Cache::builder().max_entries(2).build().unwrap();
    cache.insert("a", 1);
    println!("{}", cache.get("a").unwrap());
}
`,
  });
  await run('cargo', ['add', '--quiet', '--git', url, 'tidecache'], { cwd: app, env });
  const printed = await run('cargo', ['run', '--quiet'], { cwd: app, env });
  assert.equal(printed, '1\n');
});

/** Programs for other places than a thread: the dependencies of each, and its source. */
const PROGRAMS = {
  tasks: {
    add: [
      ['--git', url, 'tidecache'],
      ['tokio', '--features', 'macros,rt-multi-thread'],
    ],
    'src/main.rs': `use tidecache::future::Cache;

#[tokio::main]
async fn main() {
    let cache = Cache::<String, usize>::new(10_000);
    let load = |key: &'static str| {
        let cache = cache.clone();
        tokio::spawn(async move { cache.get_or_load(key, async { key.len() }).await })
    };
    assert_eq!(load("tide").await.unwrap(), 4);
}
`,
  },
  device: {
    add: [['--git', url, 'tidecache', '--no-default-features']],
    'src/lib.rs': `#![no_std]
use tidecache::{Cache, CacheBuilder, Clock, ConfigError};

pub fn squares<C: Clock>(clock: C) -> Result<Cache<u32, u32, C>, ConfigError> {
    let mut cache = CacheBuilder::new().max_entries(64).build_with_clock(clock)?;
    cache.get_or_insert_with(12, || 12 * 12);
    Ok(cache)
}
`,
  },
};

for (const [name, { add, ...files }] of Object.entries(PROGRAMS))
  test(`the crate from git serves a program for ${name}`, async () => {
    const app = path.join(folder, name);
    const manifest = `[package]\nname = "${name}"\nedition = "2024"\n\n[workspace]\n`;
    await write(app, { 'Cargo.toml': manifest, ...files });
    for (const words of add) await run('cargo', ['add', '--quiet', ...words], { cwd: app, env });
    const does = files['src/main.rs'] ? 'run' : 'check';
    await run('cargo', [does, '--quiet'], { cwd: app, env });
  });

test('cargo install makes the server from git', async () => {
  const words = ['install', '--quiet', '--git', url, 'tidecache', '--features', 'node'];
  const quick = ['--debug', '--locked', '--root', folder];
  await run('cargo', [...words, ...quick], { env });
  const said = await run(path.join(folder, 'bin/tidecache-node'), ['--version']);
  assert.match(said, /^tidecache-node \d/);
});
