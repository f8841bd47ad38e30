/** Loads leak no memory. Use `LOADS=10000000` for a long run (`cargo xtask soak loads`). */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { project } from '../../../lib/package.mjs';
import { longer } from '../../../lib/random.mjs';

const LOADS = Number(process.env.LOADS ?? longer(20_000, 100_000));
/** The allowed variation of the heap size between garbage collections. */
const SLACK_BYTES = 400_000;
/**
 * V8 only interprets. Machine code is in the heap too: it grows by half a megabyte as functions get
 * hot, and the thread that compiles it holds pages whenever it happens to run.
 */
const FLAGS = ['--expose-gc', '--max-opt=0'];
const child = fileURLToPath(new URL('../../children/many-loads.mjs', import.meta.url));

test(`memory is steady over ${LOADS} loads of every kind`, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [...FLAGS, child, String(LOADS)], {
    env: { ...process.env, TIDECACHE_PROJECT: project },
  });
  const { samples, ...counts } = JSON.parse(stdout);
  console.log(`# ${stdout.trim()}`);
  assert.ok(counts.loads >= LOADS);
  for (const [name, count] of Object.entries(counts)) assert.ok(count > LOADS / 1_000, name);
  const [first, ...later] = samples;
  for (const { heap, wasm } of later) {
    assert.ok(heap < first.heap + SLACK_BYTES, JSON.stringify(samples));
    assert.equal(wasm, first.wasm);
  }
});
