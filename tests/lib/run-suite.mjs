/** Runs a file of tests in another process, for a single backend. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

/** Resolves when the file at the URL `file` has passed with `ONLY_BACKEND=backend`. */
export async function runSuite(t, file, backend) {
  const env = { ...process.env, ONLY_BACKEND: backend, NODE_TEST_CONTEXT: undefined };
  const words = ['--test-reporter=tap', fileURLToPath(file)];
  const child = spawn(process.execPath, words, { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const [code] = await once(child, 'close');
  assert.equal(code, 0, output);
  assert.match(output, /^# pass [1-9]\d*\n# fail 0\n# cancelled 0\n# skipped 0$/m);
  t.diagnostic(/^# (pass \d+)/m.exec(output)[1]);
}
