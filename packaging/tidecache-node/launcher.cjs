#!/usr/bin/env node
/**
 * The command `tidecache-node` of the npm package: runs the native server of this platform.
 *
 * The server ends its drain at a second signal, so one request to stop must reach it once:
 *
 * - Ctrl-C signals the whole process group. The server has a group of its own, and gets only what
 *   the launcher passes on.
 * - `npx` and `npm run` pass on a Ctrl-C that the launcher has got already. Requests to stop within
 *   `REPEAT_MS` of each other count as one.
 * - SIGKILL cannot be passed on. A watchdog kills the server if the launcher dies first. It needs
 *   the server's process id, so a SIGKILL between the two starts leaves the server running.
 */
'use strict';

const { spawn } = require('node:child_process');
const { constants } = require('node:os');
const path = require('node:path');

const manifest = require('./package.json');

const REPEAT_MS = 500;
const COMPILE = 'compile it with `cargo install --locked tidecache --features node`';

main();

function main() {
  const program = findProgram();
  /** @type {import('node:child_process').ChildProcess} */
  let server;
  // Before the server starts, so that no signal ends the launcher alone.
  forwardSignals((signal) => server.kill(signal));
  try {
    server = spawn(program, process.argv.slice(2), { stdio: 'inherit', detached: true });
  } catch (error) {
    cannotStart(program, error);
  }
  server.on('error', (error) => cannotStart(program, error));
  if (server.pid === undefined) return;
  const watchdog = startWatchdog(server.pid);
  server.on('exit', (code, signal) => {
    watchdog.kill('SIGKILL');
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
    // Node ignores some signals, and process 1 all that it does not handle.
    process.exit(128 + constants.signals[signal]);
  });
}

/**
 * Returns the path of the server, or exits with a sentence that says how to get one.
 * @returns {string}
 */
function findProgram() {
  const glibc = findGlibc();
  const libc = glibc === undefined ? '-musl' : '-gnu';
  const platform = `${process.platform}-${process.arch}${process.platform === 'linux' ? libc : ''}`;
  const name = `${manifest.name}-${platform}`;
  if (process.platform === 'win32') fail('the server does not run on Windows: use it in WSL 2');
  if (manifest.optionalDependencies[name] === undefined) {
    fail(`there is no binary for ${platform}: ${COMPILE}`);
  }
  const reinstall = `run \`npm install --include=optional ${manifest.name}@${manifest.version}\``;
  let file;
  try {
    file = require.resolve(`${name}/package.json`);
  } catch {
    fail(`the optional dependency ${name}, which has the binary, is not installed: ${reinstall}`);
  }
  const found = require(file);
  if (found.version !== manifest.version) {
    fail(`${name} has version ${found.version}, not ${manifest.version}: ${reinstall}`);
  }
  if (glibc !== undefined && glibc.localeCompare(found.glibc, 'en', { numeric: true }) < 0) {
    fail(`the binary needs glibc ${found.glibc}, and this system has ${glibc}: ${COMPILE}`);
  }
  return path.join(path.dirname(file), 'tidecache-node');
}

/**
 * Returns the version of glibc, if this Node runs on it.
 * @returns {string | undefined}
 */
function findGlibc() {
  if (process.platform !== 'linux') return undefined;
  // A report otherwise asks DNS for the names of open sockets.
  process.report.excludeNetwork = true;
  return process.report.getReport().header.glibcVersionRuntime;
}

/**
 * Calls `send` for each signal that the server is to get.
 * @param {(signal: NodeJS.Signals) => void} send
 */
function forwardSignals(send) {
  let isRepeat = false;
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.on(signal, () => {
      if (isRepeat) return;
      isRepeat = true;
      setTimeout(() => (isRepeat = false), REPEAT_MS);
      send(signal);
    });
  }
  for (const signal of ['SIGHUP', 'SIGQUIT']) process.on(signal, () => send(signal));
}

/**
 * Starts a shell that kills the process `pid` when its input ends, which is when the launcher dies.
 * @param {number} pid
 * @returns {import('node:child_process').ChildProcess}
 */
function startWatchdog(pid) {
  const options = { stdio: ['pipe', 'ignore', 'ignore'], detached: true };
  const watchdog = spawn('/bin/sh', ['-c', `read line; kill -KILL ${pid}`], options);
  // An image without a shell has no watchdog; its processes end with the container.
  return watchdog.on('error', () => undefined);
}

/**
 * @param {string} program
 * @param {NodeJS.ErrnoException} error
 * @returns {never}
 */
function cannotStart(program, error) {
  fail(`cannot start ${program} (${error.code}): install ${manifest.name} again, or ${COMPILE}`);
}

/**
 * @param {string} sentence
 * @returns {never}
 */
function fail(sentence) {
  console.error(`tidecache-node: ${sentence}`);
  process.exit(1);
}
