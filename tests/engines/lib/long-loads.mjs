/** The tests of `maxLoadTime` with real processes. tests/js/cluster has those in virtual time. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { longer } from '../../lib/random.mjs';
import { PROGRAMS, RedisServers } from '../../lib/servers/redis-servers.mjs';
import { ENDLESS_TIMEOUT_MS, until } from '../../lib/wait.mjs';

const PROGRAM = fileURLToPath(new URL('loading-process.mjs', import.meta.url));

/** Each resolves with the address of an empty storage. */
const PLACES = {
  async Redis(t) {
    const server = await RedisServers.start(PROGRAMS.redis);
    t.after(() => server.stop());
    return { port: server.port };
  },
  async SQLite(t) {
    const folder = mkdtempSync(path.join(tmpdir(), 'long-loads-'));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    return { path: path.join(folder, 'cache.db') };
  },
};

/** Starts loading-process.mjs. `lines` has what it prints. */
function start(t, settings) {
  const words = [PROGRAM, JSON.stringify(settings)];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  const lines = [];
  child.stdout.setEncoding('utf8').on('data', (text) => lines.push(...text.trim().split('\n')));
  return { child, lines, ended: once(child, 'close') };
}

/** Resolves with a process whose loader has begun. */
async function startFirst(t, settings) {
  const first = start(t, { ...settings, name: 'first' });
  await until('the first process loads', () => first.lines.includes('loading'));
  return first;
}

/** Runs a second process with a `maxLoadTime` of 30 minutes, and resolves with its output. */
async function runSecond(t, place) {
  const second = start(t, { ...place, name: 'second', maxLoadTime: '30m', loadMs: 0 });
  await until('the second process has ended', () => second.child.exitCode !== null);
  await second.ended;
  return second.lines;
}

/** Declares the tests. */
export function testLongLoads() {
  for (const [name, makePlace] of Object.entries(PLACES)) {
    test(`${name}: a process that dies frees its key long before maxLoadTime`, async (t) => {
      const place = await makePlace(t);
      const first = await startFirst(t, {
        ...place,
        maxLoadTime: '30m',
        loadMs: ENDLESS_TIMEOUT_MS,
      });
      const second = runSecond(t, place);
      first.child.kill('SIGKILL');
      assert.deepEqual(await second, ['loading', 'second']);
    });

    test(`${name}: a loader that hangs frees its key after maxLoadTime`, async (t) => {
      const place = await makePlace(t);
      const first = await startFirst(t, {
        ...place,
        maxLoadTime: '4s',
        loadMs: ENDLESS_TIMEOUT_MS,
      });
      assert.deepEqual(await runSecond(t, place), ['loading', 'second']);
      assert.deepEqual([first.lines, first.child.exitCode], [['loading'], null]);
    });

    // Only in long runs: it is too slow for CI, and a stall of two seconds would end the lease.
    for (const seconds of longer([], [90])) {
      test(`${name}: two processes make one call of ${seconds} s`, async (t) => {
        const place = await makePlace(t);
        const first = await startFirst(t, { ...place, maxLoadTime: '2m', loadMs: seconds * 1000 });
        assert.deepEqual(await runSecond(t, place), ['first']);
        await first.ended;
        assert.deepEqual(first.lines, ['loading', 'first']);
      });
    }
  }
}
