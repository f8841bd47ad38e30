/**
 * Writes a request log as numbers, for programs in other languages:
 *
 *     node www/source/requests/convert.mjs FILE [COLUMN]
 *
 * First a line for each: what was read, how many requests, how many keys, and `weighed` or
 * `bare`. Then a number for each request, and if it is weighed a weight for each, in little-endian
 * words of 32 bits. Then the keys, a line each.
 */
import { createReadStream } from 'node:fs';
import path from 'node:path';

import { readRequests } from './read.mjs';

const [file = '', key] = process.argv.slice(2);
try {
  const chunks = createReadStream(file, { highWaterMark: 1 << 20 });
  const log = await readRequests(chunks, { name: path.basename(file), key });
  // How much a server has sent is no weight of what it would have kept.
  const weights = log.format === 'separated values' ? log.sizes : undefined;
  const kind = weights === undefined ? 'bare' : 'weighed';
  const head = [log.summary, log.ids.length, log.names.length, kind];
  process.stdout.write(head.map((text) => `${text}\n`).join(''));
  process.stdout.write(new Uint8Array(log.ids.buffer));
  if (weights !== undefined) process.stdout.write(new Uint8Array(weights.buffer));
  // In pieces: one text of all keys may be longer than texts can be.
  for (let at = 0; at < log.names.length; at += 10_000) {
    const names = log.names.slice(at, at + 10_000).map((name) => name.replaceAll('\n', '\\n'));
    process.stdout.write(`${names.join('\n')}\n`);
  }
} catch (error) {
  console.error(/** @type {Error} */ (error).message);
  process.exitCode = 1;
}
