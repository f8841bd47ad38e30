/** Helpers that start nodes with a state file, and that shift the timestamps in such a file. */
import { crc32 } from 'node:zlib';

import { loadToday } from '../../../lib/releases/releases.mjs';
import { Native } from '../../../lib/servers/native.mjs';
import { LONG_TIMEOUT_MS } from '../../../lib/wait.mjs';

const { DistributedCache } = await loadToday('cluster');

/** The longest TTL that a node allows. */
export const LIFE_MS = 366 * 86_400_000;

/** Starts a node that keeps its entries in a file. */
export function startWithState(file, more = []) {
  const limits = ['--max-ttl', `${LIFE_MS}`, '--max-timeout', `${LONG_TIMEOUT_MS}`];
  return Native.start({ flags: ['--id', 'a', '--state-file', file, ...limits, ...more] });
}

/** Runs `work` with a client of `node`, and closes the client. */
export async function withClient(node, options, work) {
  const limits = { defaultTtl: LIFE_MS, maxTtl: LIFE_MS, timeout: LONG_TIMEOUT_MS };
  const cache = new DistributedCache({ nodes: [node.http], ...limits, ...options });
  await cache.connect();
  await work(cache).finally(() => cache.close());
}

/**
 * Returns a copy of a version 1 state file as if it had been saved at `savedMs`. A node keeps no
 * entry longer than {@link LIFE_MS}, so all entries of the original file expire after a year. Only
 * the timestamps and the checksum change. `src/node/state_file/format.rs` defines the layout.
 */
export function asSavedAt(original, savedMs) {
  const file = Buffer.from(original);
  let at = 20;
  const shiftMs = savedMs - Number(file.readBigUInt64LE(at));
  const shift = (order, bytes) => {
    const ms = file[`readUInt${order}`](at, 6);
    if (ms > 0) file[`writeUInt${order}`](ms + shiftMs, at, 6);
    at += bytes;
  };
  const fields = {
    moment: () => shift('LE', 8),
    version: () => shift('BE', 16),
    flags: () => (at += 4),
    text: () => (at += 4 + file.readUInt32LE(at)),
  };
  const pass = (...names) => names.forEach((name) => fields[name]());
  const [END, HELD] = [0, 1];
  pass('moment', 'version', 'version', 'text');
  for (let kind = file[at++]; kind !== END; kind = file[at++]) {
    pass('version', 'moment', 'text');
    if (kind === HELD) pass('flags', 'text');
  }
  file.writeUInt32LE(crc32(file.subarray(0, at)), at);
  return file;
}
