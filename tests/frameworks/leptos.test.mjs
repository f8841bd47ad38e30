/** The Leptos code of docs/rust.md, built by the commands for Trunk in the service worker guide. */
import assert from 'node:assert/strict';
import { cp, readdir, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { before, test } from 'node:test';

import { startChromium } from '../lib/browsers/browsers.mjs';
import { startStaticHost } from '../lib/browsers/static-host.mjs';
import { textOf } from '../lib/manual/manual.mjs';
import { inRoot, run, tarball, write } from '../lib/projects/project.mjs';
import { deferred } from '../lib/tools.mjs';
import { until } from '../lib/wait.mjs';
import { checkLife, npm } from './lib/by-guide.mjs';

/** It is as deep as the app's sources, whose manifest has a relative path to the crate. */
const root = inRoot('target/package-tests/leptos');
const folders = { old: path.join(root, 'old'), new: path.join(root, 'new') };

const env = {
  CARGO_TARGET_DIR: inRoot('target/leptos'),
  // Trunk rejects the usual `1`.
  NO_COLOR: 'true',
  // Optimizing Leptos would take several times as long.
  TRUNK_BUILD_CARGO_PROFILE: 'dev',
  // Trunk takes wasm-bindgen from PATH, and downloads nothing.
  TRUNK_OFFLINE: 'true',
  TRUNK_SKIP_VERSION_CHECK: 'true',
};

const blockOf = (text) => /^```\w+\n([^]*?)^```$/m.exec(text)[1];

before(async () => {
  const section = await textOf('http/service-worker-frameworks.md#Trunk');
  await rm(root, { recursive: true, force: true });
  await cp(inRoot('tests/frameworks/leptos'), root, { recursive: true });
  await write(root, {
    'package.json': '{ "private": true }',
    'src/guide.rs': blockOf(await textOf('rust.md#Leptos')),
    'sw.json': /`(\{.+\})` into `sw.json`/.exec(section)[1],
  });
  await npm(root, 'install', '--no-audit', tarball);
  // With `--locked`, each new version of the crate itself would need a new lock file.
  await run('cargo', ['fetch'], { cwd: root });
  for (const [version, folder] of Object.entries(folders)) {
    await write(root, {
      'src/snippet.js': `export function version() { return '${version}'; }
        export function started(page) { globalThis.started = page; }`,
    });
    for (const line of blockOf(section).trim().split('\n')) {
      const [program, ...words] = line.split(' ');
      await run(program, words, { cwd: root, env: { ...env, APP_VERSION: version } });
    }
    await rename(path.join(root, 'dist'), folder);
  }
});

test('a Trunk app with a .wasm above 2 MB survives outages and a deployment', async (t) => {
  const names = new Set();
  for (const folder of Object.values(folders)) {
    const name = (await readdir(folder)).find((one) => one.endsWith('.wasm'));
    const { size } = await stat(path.join(folder, name));
    assert.ok(size > 2 * 2 ** 20, `${name} has only ${size} bytes`);
    names.add(name);
  }
  assert.equal(names.size, 2, 'the deployment removes the old .wasm');
  await checkLife(t, { fallback: '/index.html' }, folders);
});

test('Leptos components show a stale value after a sleep, and then its refresh', async (t) => {
  const host = await startStaticHost(t, folders.old);
  const browser = await startChromium();
  t.after(() => browser.close());
  const tab = await browser.newPage({ serviceWorkers: 'block' });
  const refresh = deferred();
  const answers = ['Ada', refresh.promise];
  let loads = 0;
  await tab.route('**/api/names/7', async (route) => {
    const name = await answers[loads++];
    await route.fulfill({ contentType: 'application/json', body: JSON.stringify(name) });
  });
  const shows = (names) =>
    until(`the page shows ${names}`, async () => {
      const texts = await tab.locator('p').allTextContents();
      return texts.join(' ') === names;
    });

  await tab.goto(host.url);
  await shows('Ada');
  await tab.evaluate(() => {
    const { now } = Date;
    Date.now = () => now() + 120_000;
  });
  await tab.getByRole('button').click();
  await shows('Ada Ada');
  refresh.resolve('Grace');
  await shows('Grace Grace');
  assert.equal(loads, 2);
});
