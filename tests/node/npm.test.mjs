/** The npm package `tidecache-node`, installed in an empty folder from a local registry. */
import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test, { after } from 'node:test';
import { promisify } from 'node:util';

import { PLATFORMS, packLauncher, packPlatform } from '../../xtask/js/node-packages.mjs';
import { Native, program } from '../lib/servers/native.mjs';
import { until } from '../lib/wait.mjs';
import { serveTarballs } from './lib/registry.mjs';

const folder = fs.mkdtempSync(path.join(tmpdir(), 'tidecache-'));
after(() => fs.rmSync(folder, { recursive: true, force: true }));

const here = PLATFORMS.find(({ cpu, libc }) => cpu === process.arch && libc === 'glibc');
const BINARY = `tidecache-node-${here.name}`;
const binary = path.join(folder, 'binary');
execFileSync('strip', ['-o', binary, program]);
const registry = await serveTarballs([
  packPlatform(here, binary, folder, { level: 0 }),
  packLauncher(folder),
]);
const whole = await install().finally(registry.close);

/**
 * Installs the package in a new folder, and resolves with its node_modules.
 * @returns {Promise<string>}
 */
async function install() {
  const prefix = path.join(folder, 'whole');
  const own = ['--prefix', prefix, '--cache', `${prefix}-cache`, '--registry', registry.url];
  const quiet = ['--noproxy=127.0.0.1', '--no-audit', '--no-fund', '--no-update-notifier'];
  await promisify(execFile)('npm', ['install', ...own, ...quiet, 'tidecache-node']);
  return path.join(prefix, 'node_modules');
}

/**
 * Runs the command to its end.
 * @param {string} modules
 * @param {string[]} flags
 * @param {string} [before] code that runs in the launcher first
 */
function run(modules, flags, before = '') {
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(before)}`;
  const options = { encoding: 'utf8', env: { ...process.env, NODE_OPTIONS } };
  return spawnSync(path.join(modules, '.bin/tidecache-node'), flags, options);
}

/**
 * Starts the launcher in its own process group, as a shell does. It also sends half a Redis
 * command, which keeps the server from finishing its drain.
 * @param {import('node:test').TestContext} t
 */
async function startBusy(t) {
  const flags = ['--listen', '127.0.0.1:0', '--drain', '1h'];
  const options = { detached: true, stdio: ['ignore', 'ignore', 'pipe'] };
  const launcher = spawn(path.join(whole, '.bin/tidecache-node'), flags, options);
  t.after(() => launcher.kill('SIGKILL'));
  const native = new Native(launcher);
  let log = '';
  launcher.stderr.on('data', (text) => (log += text));
  // The server shares the stderr pipe, so `close` waits for it as well as for the launcher.
  const ended = once(launcher, 'close');
  const address = /"127\.0\.0\.1:(\d+)"/;
  await until('it has listened', () => address.test(log));
  const wire = native.connect(Number(address.exec(log)[1]));
  await wire.say('PING\r\n*2\r\n$3\r\nGET\r\n$1\r\n').heard('+PONG\r\n');
  const draining = () => until('it has drained', () => log.includes('"draining"'));
  return { launcher, wire, ended, draining, log: () => log };
}

/** Whether a process has no pending signal, and all its threads are sleeping. */
function isIdle(pid) {
  return fs.readdirSync(`/proc/${pid}/task`).every((thread) => {
    const status = fs.readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8');
    return /^State:\sS/m.test(status) && /^ShdPnd:\s0+$/m.test(status);
  });
}

test('npm installs the binary of this platform with its licenses, and no script', () => {
  const names = fs.readdirSync(whole).filter((name) => !name.startsWith('.'));
  assert.deepEqual(names.sort(), ['tidecache-node', BINARY]);
  const read = (...parts) => fs.readFileSync(path.join(whole, ...parts), 'utf8');
  for (const name of names) assert.equal(JSON.parse(read(name, 'package.json')).scripts, undefined);
  const { os, cpu, libc } = JSON.parse(read(BINARY, 'package.json'));
  assert.deepEqual([os, cpu, libc], [['linux'], [process.arch], ['glibc']]);
  const licenses = read(BINARY, 'LICENSE-THIRD-PARTY');
  for (const crate of ['tokio', 'ring', 'rustls', 'async-nats']) {
    assert.match(licenses, new RegExp(`^${crate} \\d`, 'm'));
  }
  assert.doesNotMatch(licenses, /^proptest /m);
  assert.match(read('tidecache-node/tidecache-node.service'), /^ExecStart=/m);
});

test('the launcher passes on arguments, output and the exit status', () => {
  const version = run(whole, ['--version']);
  assert.deepEqual([version.status, version.stderr], [0, '']);
  assert.match(version.stdout, /^tidecache-node \d+\.\d+\.\d+/);
  const wrong = run(whole, ['--listen', 'a $b *']);
  const direct = spawnSync(program, ['--listen', 'a $b *'], { encoding: 'utf8' });
  assert.deepEqual([wrong.status, wrong.stderr], [2, direct.stderr]);
});

test('without a binary that runs here, one sentence says what to do', () => {
  const on = (name, value) => `Object.defineProperty(process, '${name}', { value: '${value}' })`;
  const old = `process.report.getReport = () => ({ header: { glibcVersionRuntime: '2.4' } })`;
  // An installation without the binary, as after `--omit=optional`.
  const bare = path.join(folder, 'bare/node_modules');
  const filter = (file) => path.basename(file) !== BINARY;
  fs.cpSync(whole, bare, { recursive: true, verbatimSymlinks: true, filter });
  const cases = [
    [bare, '', /is not installed: run `npm install --include=optional tidecache-node@/],
    [whole, on('platform', 'darwin'), /no binary for darwin-\w+: compile it with `cargo install/],
    [whole, on('platform', 'win32'), /WSL/],
    [whole, old, /needs glibc 2\.34, and this system has 2\.4: compile it/],
  ];
  for (const [modules, before, expected] of cases) {
    const { status, stderr } = run(modules, ['--version'], before);
    assert.match(stderr, expected);
    assert.match(stderr, /^tidecache-node: .+\n$/);
    assert.equal(status, 1);
  }
});

/** @type {Record<string, (pid: number) => void>} */
const REQUESTS_TO_STOP = {
  SIGTERM: (pid) => process.kill(pid, 'SIGTERM'),
  'Ctrl-C, which the whole process group gets,': (pid) => process.kill(-pid, 'SIGINT'),
  'a signal that a parent repeats': (pid) => {
    // SIGSTOP makes both signals arrive together. They differ, since equal ones would be merged.
    for (const signal of ['SIGSTOP', 'SIGINT', 'SIGTERM', 'SIGCONT']) process.kill(pid, signal);
  },
};

for (const [name, send] of Object.entries(REQUESTS_TO_STOP)) {
  test(`${name} reaches the server once: it drains and exits with 0`, async (t) => {
    const { launcher, wire, ended, draining } = await startBusy(t);
    send(launcher.pid);
    await draining();
    await until('the launcher has passed on all that it will', () => isIdle(launcher.pid));
    await wire.say('k\r\n').closed;
    assert.equal(wire.text, '+PONG\r\n$-1\r\n');
    assert.deepEqual(await ended, [0, null]);
  });
}

test('a later signal ends the drain', async (t) => {
  const { launcher, ended, draining, log } = await startBusy(t);
  launcher.kill('SIGINT');
  await draining();
  const repeating = setInterval(() => launcher.kill('SIGINT'), 100);
  t.after(() => clearInterval(repeating));
  assert.deepEqual(await ended, [0, null]);
  assert.match(log(), /^(?=.*"stopped").*"sockets":1\b/m);
});

for (const signal of ['SIGHUP', 'SIGKILL']) {
  test(`${signal} ends the launcher and the server`, async (t) => {
    const { launcher, wire, ended } = await startBusy(t);
    // On a busy machine the server can answer before the launcher has got that far.
    await until('the launcher has started its watchdog', () => isIdle(launcher.pid));
    launcher.kill(signal);
    assert.deepEqual(await ended, [null, signal]);
    await wire.closed;
  });
}
