/** A file of `tidecache/persist`, when its process is killed at random moments. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'node:test';
import { fileURLToPath } from 'node:url';

import { copyOf, filesBeside, newFile } from '../../../lib/caches/persist-files.mjs';
import { load, project } from '../../../lib/package.mjs';
import { amount, Random, seeds } from '../../../lib/random.mjs';
import { letTimePass, until } from '../../../lib/wait.mjs';

const KILLS = Number(process.env.KILLS ?? amount(3, 5));
const { TTLCache } = await load();
const { file } = await load('tidecache/persist');
const child = fileURLToPath(new URL('../../children/persist-writer.mjs', import.meta.url));

/** Runs the writer, and resolves with its output. If `ready` is passed, kills it after that. */
async function writer(args, ready) {
  const writing = spawn(process.execPath, [child, ...args], {
    env: { ...process.env, TIDECACHE_PROJECT: project },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = '';
  const lines = () => said.split('\n').slice(0, -1);
  writing.stdout.on('data', (chunk) => (said += chunk));
  const closed = once(writing, 'close');
  try {
    await ready?.(lines);
  } finally {
    if (ready !== undefined) writing.kill('SIGKILL');
  }
  await closed;
  return lines().map((line) => JSON.parse(line));
}

test(`after ${KILLS} kills the file is whole, and has no session that was removed`, async () => {
  const name = newFile();
  const [seed] = seeds(1);
  const chance = new Random(seed);
  let last = 0;
  for (let kill = 0; kill < KILLS; kill++) {
    const [begun, ...later] = await writer([name], async (lines) => {
      const least = 2 + chance.below(15);
      await until('the writer has counted', () => lines().length >= least);
      await letTimePass(chance.below(20));
    });
    const where = `kill ${kill}, SEED=${seed}`;
    assert.deepEqual(begun, { start: last, errors: [] }, where);
    const errors = [];
    const cache = new TTLCache({ persist: file(copyOf(name), { loadTimeout: '1h' }) });
    cache.on('error', ({ error }) => errors.push(error));
    const { ballast, count, ...others } = Object.fromEntries(await cache.items());
    await cache.close();
    assert.deepEqual([errors, ballast.length], [[], 200_000], where);
    // The kill may have come between a commit and its write. Then their keys are missing.
    const latest = later.at(-1).count;
    const [session, ...older] = Object.keys(others).map((key) => Number(key.split(' ')[1]));
    assert.deepEqual(older, [], where);
    assert.ok(session === undefined || session >= latest, where);
    assert.ok(count === undefined || (count >= latest && count === (session ?? count)), where);
    last = session ?? count ?? 0;
  }
  console.log(`# ${KILLS} kills, SEED=${seed}: ${last} counted`);
});

test('a process that ends by itself loses nothing, and leaves one file', async () => {
  const name = newFile();
  for (let run = 0; run < 2; run++) {
    assert.deepEqual(await writer([name, 'once']), [{ start: run, errors: [] }]);
    assert.deepEqual(filesBeside(name), ['cache.bin']);
  }
});

test('a store that fails does not keep a process alive', async () => {
  const script = `
    import { TTLCache } from 'tidecache';
    import { persistIn } from 'tidecache/persist';
    const write = async () => {
      // As long as a disk takes, so that the process has something to do.
      await new Promise((resolve) => setImmediate(resolve));
      throw new Error('no write');
    };
    const cache = new TTLCache({ persist: persistIn({ read: async () => undefined, write }) });
    let errors = 0;
    cache.on('error', () => {
      errors += 1;
      if (errors > 10) process.exit(1);
    });
    await cache.set('k', 1);
    process.on('exit', () => console.log(errors));
  `;
  const args = ['--input-type=module', '--eval', script];
  const ending = spawn(process.execPath, args, {
    cwd: project,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = '';
  ending.stdout.on('data', (chunk) => (said += chunk));
  assert.deepEqual([...(await once(ending, 'close')), said], [0, null, '1\n']);
});
