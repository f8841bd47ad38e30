/** A file of `tidecache/persist`, when its process is killed at random moments. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import { load, project } from '../lib/package.mjs';
import { Random, seeds } from '../lib/random.mjs';

const KILLS = Number(process.env.KILLS ?? 10);
const { TTLCache } = await load();
const { file, load: loadSnapshot } = await load('tidecache/persist');
const child = fileURLToPath(new URL('../children/persist-writer.mjs', import.meta.url));

/** Runs the writer, kills it when `ready` resolves (never, without one); returns what it said. */
async function writer(args, ready) {
  const writing = spawn(process.execPath, [child, ...args], {
    env: { ...process.env, TIDECACHE_PROJECT: project },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = '';
  writing.stdout.on('data', (chunk) => (said += chunk));
  await once(writing.stdout, 'data');
  const closed = once(writing, 'close');
  try {
    await ready?.();
  } finally {
    if (ready !== undefined) writing.kill('SIGKILL');
  }
  await closed;
  const lines = said.split('\n').filter((line) => line.endsWith('}'));
  return lines.map((line) => JSON.parse(line));
}

/** Resolves with how far the file has come, once it has been written `times` times more. */
async function written(name, times) {
  let count = await countIn(name);
  for (let left = times, looks = 0; left > 0; looks++) {
    // Half a minute at least, for a delay of 5 ms.
    assert.ok(looks < 3_000, `nothing is written after ${count}`);
    await sleep(10);
    const now = await countIn(name);
    if (now > count) left -= 1;
    count = now;
  }
  return count;
}

/** Resolves with what the file has counted; 0 if it is not there. */
async function countIn(name) {
  const snapshot = await readFile(name).catch(() => undefined);
  const cache = new TTLCache();
  if (snapshot !== undefined) await loadSnapshot(cache, snapshot);
  const count = await cache.get('count');
  await cache.close();
  return count ?? 0;
}

test(`after ${KILLS} kills the file is whole and has all that was written`, async (t) => {
  const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-kills-'));
  t.after(() => rm(folder, { recursive: true, force: true }));
  const name = path.join(folder, 'cache.bin');
  const [seed] = seeds(1);
  const chance = new Random(seed);
  let last = 0;
  for (let kill = 0; kill < KILLS; kill++) {
    let least = last;
    const [begun, ...later] = await writer([name], async () => {
      least = await written(name, kill % 4);
      await sleep(chance.below(150));
    });
    const where = `kill ${kill}, SEED=${seed}`;
    assert.deepEqual(begun.errors, [], where);
    assert.equal(begun.start, last, where);
    const errors = [];
    const cache = new TTLCache({ persist: file(name) });
    cache.on('error', ({ error }) => errors.push(error));
    const count = (await cache.get('count')) ?? 0;
    const first = (await cache.get('first'))?.count ?? 0;
    const second = (await cache.get('second'))?.count ?? 0;
    await cache.close();
    assert.deepEqual(errors, [], where);
    // One state of the cache as it was, between two sets.
    assert.ok(first >= second && second >= count && first <= count + 1, where);
    assert.ok(count >= least && least >= last, where);
    assert.ok(later.length === 0 || count <= later.at(-1).count + 51, where);
    last = count;
  }
  console.log(`# ${KILLS} kills, SEED=${seed}: ${last} counted`);
});

test('a process that ends by itself loses nothing', async (t) => {
  const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-ends-'));
  t.after(() => rm(folder, { recursive: true, force: true }));
  const name = path.join(folder, 'cache.bin');
  for (let run = 0; run < 3; run++) {
    const [{ start, errors }] = await writer([name, 'once']);
    assert.deepEqual([start, errors], [run, []]);
  }
});

test('a store that fails does not keep a process alive', async () => {
  const script = `
    import { TTLCache } from '${project}/node_modules/tidecache/index.js';
    import { persistIn } from '${project}/node_modules/tidecache/persist.js';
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
  const ending = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let said = '';
  ending.stdout.on('data', (chunk) => (said += chunk));
  assert.deepEqual([...(await once(ending, 'close')), said], [0, null, '1\n']);
});
