/** What `cargo xtask bench --docs` needs of the sources, and how it writes the documents. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { documentedParts, writeDocs } from '../../benches/js/docs.mjs';
import { loadInsides } from '../../benches/js/http-source.mjs';
import { inRoot, write } from './lib/project.mjs';

const block = (part, text) => `<!-- bench:${part} -->${text}<!-- bench:end -->`;
const pageOf = (machine, a, b) =>
  `On ${block('machine', machine)}.\n${block('a', a)}\n${block('b', b)}\n`;
const tableOf = (source) => `\n\n| call | ns |\n|---|---|\n| get | $1 |\n\n${source}\n\n`;

const machine = {
  cpu: 'Z80',
  cores: 2,
  node: '20',
  date: '2026-01-02T03',
  build: 'f0',
  settings: [],
};
const RUN = 'Z80, 2 cores, Node 20, 2026-01-02, build f0';
const report = {
  tables: [{ heads: ['call', 'ns'], rows: [['get', '$1']] }],
  cases: { heads: ['case', 'ns'], rows: [['get, "hot"', 1]] },
  versions: { other: '1.0' },
  headline: 'Fast.',
};

/** Writes the reports into documents of the test's own; resolves with a function that reads one. */
async function written(context, reports) {
  const folder = await mkdtemp(path.join(os.tmpdir(), 'tidecache-bench-'));
  context.after(() => rm(folder, { recursive: true }));
  await write(folder, {
    'README.md': `Speed: ${block('a', 'old')}`,
    'docs/page.md': pageOf('another', 'old', 'old'),
  });
  assert.deepEqual(await documentedParts(folder), ['a', 'b']);
  await writeDocs({ reports, machine }, folder);
  return (name) => readFile(path.join(folder, name), 'utf8');
}

test('a whole run writes the machine once, tables, cases and README', async (context) => {
  const read = await written(context, { a: report, b: report });
  const tables = ['a', 'b'].map((part) => tableOf(`\`--only ${part}\`, other 1.0.`));
  assert.equal(await read('docs/page.md'), pageOf(RUN, ...tables));
  assert.equal(await read('docs/data/a.csv'), 'case,ns\n"get, ""hot""",1\n');
  assert.equal(await read('README.md'), `Speed: ${block('a', 'Fast.')}`);
});

test('a run of one part names its other machine, and leaves the rest', async (context) => {
  const read = await written(context, { b: report });
  const table = tableOf(`\`--only b\`, ${RUN}, other 1.0.`);
  assert.equal(await read('docs/page.md'), pageOf('another', 'old', table));
  assert.equal(await read('README.md'), `Speed: ${block('a', 'old')}`);
});

test('the benchmarks are from one build, which the page names once', async () => {
  const page = await readFile(inRoot('docs/benchmarks.md'), 'utf8');
  const [top, ...sections] = page.split(/^##+ /m);
  const build = /\bbuild\s[0-9a-f]{12}\b/;
  assert.match(top, build);
  for (const text of sections) assert.doesNotMatch(text, build, text.split('\n')[0]);
});

test('the benchmarks of the response cache find the internals that they measure', async () => {
  const { openIndex, Rules } = await loadInsides();
  const index = openIndex({ maxBytes: 10, maxEntries: 1 }, 'lru');
  index.put('a', 1);
  assert.deepEqual(index.put('b', 1), { stored: true, victims: ['a'] });
  const request = { method: 'GET', url: 'https://example.com/', headers: '' };
  const response = { status: 200, headers: 'cache-control:max-age=60\n' };
  assert.equal(new Rules({ shared: false }).storable(request, response, 0).storable, true);
});
