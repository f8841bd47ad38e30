/**
 * examples/proxy as a shared cache in a child process, storing everything that the standard allows.
 * The client is the suite's node-fetch, which ignores cache modes. The built-in `fetch` would add
 * `Cache-Control: no-cache` for them.
 */
import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';

import { inRoot } from '../../lib/projects/project.mjs';

const requireFromSuite = createRequire(import.meta.resolve('http-cache-tests/cli.mjs'));
const fetch = requireFromSuite('node-fetch');

export const edition = 'shared';

/** Starts the proxy on a free port. */
export async function start(origin, options = ['--permissive']) {
  const script = inRoot('examples/proxy/proxy.mjs');
  const args = [script, '--origin', origin, '--listen', '0', ...options];
  const child = spawn(process.execPath, args, {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const base = await new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) => reject(new Error(`the proxy ended with ${code}`)));
    child.stdout.on('data', (bytes) => {
      const found = /^listening on (http:\S+),/m.exec(String(bytes));
      if (found !== null) resolve(found[1]);
    });
  });
  return {
    fetch,
    base,
    async stop() {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      child.kill('SIGTERM');
      await ended;
    },
  };
}
