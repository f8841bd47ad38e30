/**
 * Measures the accuracy, time and memory of `whatIf`, on the package in pkg/:
 *
 *     node benches/js/what-if/main.mjs [FOLDER] [--only traces,uses,cost] [--size ENTRIES]
 *
 * FOLDER has traces or request logs. Without it, that part is left out. An error is the distance
 * from the hit rate of a real cache with the row's limit and policy, in percentage points. The row
 * of the watched cache itself is exact, and is not counted.
 */
import { execFileSync } from 'node:child_process';
import { createReadStream, readdirSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { compare, idsFor, usesFor } from '../../../tests/lib/caches/cache-uses.mjs';
import { readRequests } from '../../../www/source/requests/read.mjs';

const REQUESTS_MAX = 600_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string', default: 'traces,uses,cost' },
    size: { type: 'string', default: '10000' },
  },
});
const [folder] = positionals;
const size = Number(values.size);
const uses = usesFor(size);

/** Prints the signed errors of each case, and their mean and maximum. */
async function printErrors(title, cases) {
  console.log(
    `\n${title}, ${size} entries: lru, then adaptive, at 0.5, 1, 2 and 4 times the limit`,
  );
  const all = [];
  for (const [name, use, ids] of cases) {
    const rows = await compare(use, size, ids);
    const errors = rows.map(({ hitRate, real }) => 100 * (hitRate - real));
    console.log(name.padEnd(32) + errors.map((error) => error.toFixed(1).padStart(6)).join(''));
    const policy = use.options?.evictionPolicy ?? 'lru';
    const own = rows.findIndex((row) => row.factor === 1 && row.evictionPolicy === policy);
    all.push(...errors.toSpliced(own, 1).map(Math.abs));
  }
  const mean = all.reduce((sum, error) => sum + error, 0) / all.length;
  console.log(`${all.length} cases: mean ${mean.toFixed(2)}, worst ${Math.max(...all).toFixed(1)}`);
}

const PARTS = {
  async traces() {
    if (folder === undefined) return;
    const traces = [];
    for (const name of readdirSync(folder).filter((one) => !/\.md$|^reference\.csv$/.test(one))) {
      const chunks = createReadStream(path.join(folder, name));
      const { ids, names } = await readRequests(chunks, { name, most: REQUESTS_MAX });
      if (names.length >= 2 * size) traces.push([name, ids]);
    }
    if (traces.length === 0) throw new Error(`no trace has ${2 * size} keys; lower --size`);
    for (const use of ['get, then set', 'weights and TTL']) {
      const cases = traces.map(([name, ids]) => [name, uses[use], ids]);
      await printErrors(`Traces (${use})`, cases);
    }
  },

  async uses() {
    const ids = idsFor(size, 20 * size);
    const late = { ...uses['get, then set'], from: 20 * size };
    await printErrors('Generated uses', [
      ...Object.entries(uses).map(([name, use]) => [name, use, ids]),
      ['a cache that was full before', late, idsFor(size, 50 * size)],
    ]);
  },

  cost() {
    const cell = fileURLToPath(new URL('cell.mjs', import.meta.url));
    console.log();
    for (const entries of [1_000, 10_000, 100_000, 1_000_000]) {
      for (const policy of ['lru', 'sieve']) {
        const words = ['--expose-gc', cell, String(entries), policy];
        execFileSync(process.execPath, words, { stdio: 'inherit' });
      }
    }
  },
};

for (const part of values.only.split(',')) {
  if (!Object.hasOwn(PARTS, part))
    throw new Error(`no part ${part}; pass one of ${Object.keys(PARTS)}`);
  await PARTS[part]();
}
