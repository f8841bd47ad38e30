/** docs/api.md, against the sources that it is written from and the package that users get. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { DistributedCache } from '../../pkg/cluster.js';
import { createCache, HttpSemantics } from '../../pkg/http.js';
import { TTLCache } from '../../pkg/index.js';
import { reference, REFERENCE } from '../../xtask/docs/reference.mjs';
import { inRoot } from '../../xtask/docs/tools.mjs';

const page = readFileSync(REFERENCE, 'utf8');

/** The text about each import, by the name of its files in pkg/. */
const sections = new Map(
  page
    .split(/^## \[tidecache\/?/m)
    .slice(1)
    .map((text) => [text.slice(0, text.indexOf(']')) || 'index', text]),
);

test('the page of the API says what the doc comments say', () => {
  assert.equal(page, reference(), '`node xtask/docs/reference.mjs` writes docs/api.md anew');
});

test('it names each export of the package under its import', () => {
  assert.ok(sections.size > 15, `${sections.size} imports`);
  for (const [file, text] of sections) {
    const declarations = readFileSync(inRoot('pkg', `${file}.d.cts`), 'utf8');
    const lists = [...declarations.matchAll(/^export (?:type )?\{ (.*) \};$/gm)];
    const names = lists.flatMap(([, list]) => list.match(/\w+(?=,|$)/g));
    assert.notEqual(names.length, 0, file);
    for (const name of names) assert.ok(text.match(/\w+/g).includes(name), `${file}: ${name}`);
  }
});

test('it names each option that the main calls accept', async () => {
  const unknown = { unknown: 1 };
  const calls = [
    ['index', () => new TTLCache(unknown)],
    ['index', () => new TTLCache().getOrSet('a', () => 1, unknown)],
    ['http', () => createCache(unknown)],
    ['http', () => new HttpSemantics(unknown)],
    ['cluster', () => new DistributedCache({ nodes: [], ...unknown })],
  ];
  for (const [file, call] of calls) {
    await assert.rejects(Promise.resolve().then(call), ({ message }) => {
      for (const name of /the options are ([\w, ]+)/.exec(message)[1].split(', ')) {
        assert.match(sections.get(file), new RegExp(`^- \`${name}[\`:]`, 'm'), name);
      }
      return true;
    });
  }
});
