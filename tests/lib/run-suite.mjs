/** Runs the tests that all backends share on a single one, in another process. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

/** The files whose tests all come from backends.mjs. */
export const SUITES = ['guarantees', 'shared-answers', 'shared-model', 'request-context'].map(
  (name) => `${name}.test.mjs`,
);

/** Resolves when a file of tests/engines has passed with `ONLY_BACKEND=backend`. */
export async function runSuite(t, node, file, backend) {
  const env = { ...process.env, ONLY_BACKEND: backend, NODE_TEST_CONTEXT: undefined };
  const words = [
    '--test-reporter=tap',
    fileURLToPath(new URL(`../engines/${file}`, import.meta.url)),
  ];
  const child = spawn(node, words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const [code] = await once(child, 'close');
  assert.equal(code, 0, output);
  assert.match(output, /^# pass [1-9]\d*\n# fail 0\n# cancelled 0\n# skipped 0$/m);
  t.diagnostic(/^# (pass \d+)/m.exec(output)[1]);
}
