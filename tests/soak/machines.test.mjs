/**
 * The README's commands in a new clone, under the conditions of other people's machines. The clone
 * has the files as they are now, and the modules that are compiled already. For Linux.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';

import { inRoot, run } from '../lib/projects/project.mjs';
import { until } from '../lib/wait.mjs';

const COMPILED = ['target/wasm', 'target/xtask/stamps', 'target/xtask/tools/bin/bind'];
const TEST_FILE = 'tests/js/local/store/keys.test.mjs';
const PASSED = /^[1-9]\d* passed, 0 failed$/m;

// Clone outside the repository. Inside, Node would find the repository's node_modules, which would
// hide a failed install.
const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-machines-'));
const clone = path.join(folder, 'clone');
const inClone = (...names) => path.join(clone, ...names);
const remove = (name) => rm(name, { recursive: true, force: true });

const folders = process.env.PATH.split(':').filter((one) => !one.startsWith(inRoot()));
const PATH = folders.join(':');
const user = { PATH, CARGO_TARGET_DIR: undefined, ALL_SEEDS: undefined };

before(async () => {
  const listed = await run('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard']);
  const names = [...listed.split('\0').slice(0, -1), ...COMPILED];
  for (const name of names.filter((one) => existsSync(inRoot(one)))) {
    await cp(inRoot(name), inClone(name), { recursive: true });
  }
  await run('git', ['init', '--quiet'], { cwd: clone });
  await xtask('help');
});
after(() => remove(folder));

/** Runs a command in the clone, and resolves with its output. */
function xtask(line, env) {
  return run('cargo', ['xtask', ...line.split(' ')], { cwd: clone, env: { ...user, ...env } });
}

/** Starts the demo in a process group of its own, as a terminal does. */
function startDemo(t) {
  const demo = spawn('cargo', ['xtask', 'demo'], {
    cwd: clone,
    env: { ...process.env, ...user },
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.after(() => signalGroup(demo, 'SIGKILL'));
  return demo;
}

/** Sends a signal to all processes of the demo, and returns whether there are any. */
function signalGroup(demo, signal) {
  try {
    return process.kill(-demo.pid, signal);
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
    return false;
  }
}

/** Makes the next command the first one that installs and bundles. */
function uninstall() {
  return Promise.all(['node_modules', 'pkg', 'www/dist'].map((name) => remove(inClone(name))));
}

/** Installs a program from npm, and resolves with an environment that has it first in PATH. */
async function withProgram(name, version) {
  const prefix = path.join(folder, name);
  await run('npm', ['install', '--no-audit', '--prefix', prefix, `${name}@${version}`]);
  return { PATH: `${prefix}/node_modules/.bin:${PATH}` };
}

/** Whether npm has begun to write packages somewhere below `parent`. */
function isUnpacking(parent) {
  if (existsSync(path.join(parent, 'node_modules'))) {
    return existsSync(path.join(parent, 'node_modules/typescript/package.json'));
  }
  const entries = readdirSync(parent, { withFileTypes: true });
  return entries.some((one) => one.isDirectory() && isUnpacking(path.join(parent, one.name)));
}

test('demo works with npm 9.2 of Debian 13, and the next command installs nothing', async () => {
  await uninstall();
  const env = await withProgram('npm', '9.2.0');
  assert.match(await xtask('demo --once', env), /Node packages: installed/);
  assert.match(await xtask('demo --once', env), /Node packages: are there/);
});

test('demo and test work with NODE_ENV=production', async () => {
  await uninstall();
  const env = { NODE_ENV: 'production' };
  assert.match(await xtask('demo --once', env), /Node packages: installed/);
  assert.match(await xtask(`test ${TEST_FILE}`, env), PASSED);
});

test('on an old Node, demo and test name the version that works', async () => {
  await uninstall();
  const env = await withProgram(`node-linux-${process.arch}`, '24.21.0');
  const advice = /install Node 26 or later for this command; the first one in PATH is v24\.21\.0$/m;
  await assert.rejects(xtask('demo --once', env), advice);
  await assert.rejects(xtask(`test ${TEST_FILE}`, env), advice);
});

test('demo works immediately after Ctrl-C during the first install', async (t) => {
  await uninstall();
  const demo = startDemo(t);
  const ended = once(demo, 'exit');
  await until('npm unpacks', () => isUnpacking(inClone('xtask/npm')));
  signalGroup(demo, 'SIGINT');
  await ended;
  assert.match(await xtask('demo --once'), /Node packages: installed/);
  await until('the interrupted npm has ended', () => !signalGroup(demo, 0));
  const { packages } = JSON.parse(await readFile(inClone('node_modules/.package-lock.json')));
  const lost = Object.keys(packages).filter((name) => !existsSync(inClone(name, 'package.json')));
  assert.deepEqual(lost, []);
});

test('demo takes a free port if 8080 is in use, but a named port fails', async (t) => {
  const other = createServer().listen(8080, '127.0.0.1');
  t.after(() => other.close());
  await once(other, 'listening').catch((error) => assert.equal(error.code, 'EADDRINUSE'));
  let url;
  for await (const line of createInterface(startDemo(t).stdout)) {
    url = /^the playground is at (\S+)/.exec(line)?.[1];
    if (url !== undefined) break;
  }
  assert.ok(url, 'the demo has ended without serving the playground');
  assert.notEqual(new URL(url).port, '8080');
  const page = await fetch(url);
  assert.equal(await page.text(), await readFile(inClone('www/dist/index.html'), 'utf8'));
  const named = run(process.execPath, ['xtask/js/serve.mjs', '8080'], { cwd: clone });
  await assert.rejects(named, /cannot serve on port 8080: .*EADDRINUSE/);
});

test('a linker in RUSTFLAGS reaches neither the modules nor the steps for wasm32', async () => {
  const module = 'target/wasm/digits/compiled.wasm';
  await remove(inClone(module));
  const flag = '-Clink-arg=-fuse-ld=bfd';
  // Cargo takes the first of these that is set.
  const env = { CARGO_ENCODED_RUSTFLAGS: flag, RUSTFLAGS: flag, CARGO_BUILD_RUSTFLAGS: flag };
  assert.match(await xtask('test --only demo,no-std', env), /^2 passed, 0 failed$/m);
  assert.deepEqual(await readFile(inClone(module)), await readFile(inRoot(module)));
});
