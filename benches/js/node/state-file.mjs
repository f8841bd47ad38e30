/**
 * Measures how long `tidecache-node` takes to save and to restore a million entries of 64 bytes,
 * according to its log.
 *
 *     node benches/js/node/state-file.mjs
 *
 * `TIDECACHE_NODE` is the path of the server. Without it, the server is built.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';

import { buildServer } from '../../../tests/lib/servers/release-build.mjs';
import { median, ROUNDS_MIN } from '../lib/statistics.mjs';
import { fill } from './load.mjs';

const ENTRIES = 1_000_000;

/** Starts the server, awaits `work` with its port, and stops it. Resolves with its log by event. */
async function live(program, file, work) {
  const limits = ['--max-entries', String(2 * ENTRIES), '--max-weight', String(2 ** 30)];
  const flags = ['--listen', '127.0.0.1:0', '--ws', 'off', '--state-file', file, ...limits];
  const child = spawn(program, flags, { stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(child, 'close');
  const log = {};
  for await (const line of createInterface({ input: child.stderr })) {
    const { event, ...fields } = JSON.parse(line);
    log[event] = fields;
    if (event === 'listening')
      await work(Number(fields.at.split(':').at(-1))).finally(() => child.kill());
  }
  await closed;
  if (log.saved?.entries !== ENTRIES) throw new Error(`not all is saved: ${JSON.stringify(log)}`);
  return log;
}

const program = await buildServer(console.log);
const folder = await mkdtemp(path.join(os.tmpdir(), 'tidecache-state-'));
try {
  const file = path.join(folder, 'state');
  await live(program, file, (respPort) => fill({ respPort, keys: ENTRIES, hasTtl: true }));
  const logs = [];
  while (logs.length < ROUNDS_MIN) logs.push(await live(program, file, () => Promise.resolve()));
  console.log(`${Math.round((await stat(file)).size / 1e6)} MB`);
  for (const event of ['saved', 'restored'])
    console.log(`${event} in ${median(logs.map((log) => log[event].took_ms))} ms`);
} finally {
  await rm(folder, { recursive: true });
}
