/** `cargo xtask bench` still accepts the arguments of released versions. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import test from 'node:test';
import { fileURLToPath } from 'node:url';

const released = fileURLToPath(new URL('..', import.meta.url));
const program = path.join(released, '../../benches/js/main.mjs');

test('xtask bench still accepts the arguments of released versions', () => {
  const lists = readdirSync(released)
    .map((version) => path.join(released, version, 'xtask.txt'))
    .filter(existsSync);
  const lines = lists.flatMap((list) => readFileSync(list, 'utf8').match(/^bench .*$/gm) ?? []);
  assert.ok(lines.length > 0, 'no list of a released version was found');
  for (const line of lines) {
    const words = line.split(' ').slice(1);
    // Add an unknown part. It must be the only error, and it keeps any benchmark from running.
    const at = words.indexOf('--only') + 1;
    const parts = at === 0 ? 'none' : `${words.splice(at - 1, 2)[1]},none`;
    const all = [program, ...words, '--only', parts];
    const { stderr } = spawnSync(process.execPath, all, { encoding: 'utf8' });
    assert.match(stderr, /no part 'none'/, `\`cargo xtask ${line}\` no longer works: ${stderr}`);
  }
});
