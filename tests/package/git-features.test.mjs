/** Installs the crate from git with several feature sets, each of which recompiles it. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';

import { inRoot, run, write } from '../lib/projects/project.mjs';
import { useRepository } from './lib/repository.mjs';

const { folder, url, env } = useRepository('features');

test('cargo add takes the crate from git, and the example of the README runs', async () => {
  const [, example] = /^```rust\n([^]*?)^```$/m.exec(await readFile(inRoot('README.md'), 'utf8'));
  const app = path.join(folder, 'crate');
  await write(app, {
    'Cargo.toml': '[package]\nname = "app"\nedition = "2024"\n\n[workspace]\n',
    'src/main.rs': `fn main() {
    let mut cache = tidecache::Cache::builder().max_entries(2).build().unwrap();
    cache.insert("a", 1);
    println!("{}", cache.get("a").unwrap());
    ${example}
}
`,
  });
  await run('cargo', ['add', '--quiet', '--git', url, 'tidecache'], { cwd: app, env });
  const printed = await run('cargo', ['run', '--quiet'], { cwd: app, env });
  assert.equal(printed, '1\n');
});

/** Sample programs for uses other than plain threads, each with its dependencies and source. */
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
