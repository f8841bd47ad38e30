#!/usr/bin/env node
/**
 * The `tidecache-node` command of the npm package. It runs the native server for this platform.
 *
 * A second signal cuts the server's drain short, so each request to stop must reach it only once:
 *
 * - Ctrl-C signals the whole process group. The server has its own group, and receives only the
 *   signals that the launcher forwards.
 * - `npx` and `npm run` forward a Ctrl-C that the launcher has already received. Requests to stop
 *   within `REPEAT_MS` of each other count as one.
 * - SIGKILL cannot be forwarded. A watchdog kills the server if the launcher dies first. It needs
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
  // Install the handlers before the server starts, so that no signal kills only the launcher.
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
    // Reached if the signal was ignored: Node ignores some, and PID 1 ignores all unhandled
    // signals.
    process.exit(128 + constants.signals[signal]);
  });
}

/**
 * Returns the path of the server, or exits with a message that explains how to install it.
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
  // Otherwise `getReport` does DNS lookups for open sockets.
  process.report.excludeNetwork = true;
  return process.report.getReport().header.glibcVersionRuntime;
}

/**
 * Calls `send` for each signal that must be forwarded to the server.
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
