/** Compares bytes mode with lru-cache on the same values: memory, garbage collection and churn. */
import { fileURLToPath } from 'node:url';

import { versionsOf } from '../lib/machine.mjs';
import { casesOf, figureOf, printHead, printTable } from '../lib/report.mjs';
import { chosen, runRounds } from '../lib/rounds.mjs';

const ABOUT = `Values of 64 bytes, or strings of 64 characters; keys of 32. Bytes: heap and external memory after a
full collection, WebAssembly included, less what there was before. Collection: CPU of a full gc() of the
process, the least of five. Of 16 operations 8 read what was set lately, 7 evict, and one deletes.`;

const NAMES = { 'tidecache:bytes': 'Tidecache', 'lru-cache': 'lru-cache' };
const HEADS = { bytes: 'bytes per entry', gcMs: 'full collection, ms', cpuNs: 'ns per operation' };

/** Measures bytes mode and returns the report. */
export async function runBytes(options) {
  const entries = options.quick ? 100_000 : 1_000_000;
  const operations = options.extent === 'default' ? entries / 2 : 2 * entries;
  const all = ['bytes', 'strings'].map((kind) => ({
    name: `${entries / 1e6}M ${kind}`,
    parameters: { kind, entries, operations },
    contestants: Object.keys(NAMES),
    isExtra: kind === 'bytes',
  }));
  const cells = chosen(all, options);
  const script = fileURLToPath(new URL('cell.mjs', import.meta.url));
  const count = options.rounds;
  const results = await runRounds({ ...options, part: 'bytes', script, cells, count });
  printHead('bytes', ABOUT);
  const rows = cells.flatMap(({ parameters, contestants }, at) =>
    contestants.map((who) => [
      `${NAMES[who]}, ${parameters.kind}`,
      ...Object.keys(HEADS).map((field) => figureOf(results[at], who, field)),
    ]),
  );
  return {
    tables: [printTable(['', ...Object.values(HEADS)], rows)],
    cases: casesOf(cells, results),
    versions: versionsOf(['lru-cache']),
  };
}
