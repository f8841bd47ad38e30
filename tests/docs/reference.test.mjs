/**
 * Checks the API reference against the doc comments it is generated from, and the built package.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

import { CacheNode, DistributedCache } from '../../pkg/cluster.js';
import { customEngine } from '../../pkg/engine.js';
import { createCache, HttpSemantics } from '../../pkg/http.js';
import { TTLCache } from '../../pkg/index.js';
import { redisEngine } from '../../pkg/redis.js';
import { reference } from '../../xtask/docs/reference.mjs';
import { inRoot } from '../../xtask/docs/tools.mjs';
import { ListedRows } from '../lib/cluster/listed-rows.mjs';

const pages = reference();

/** The reference section of each entry point, keyed by its file name in pkg/. */
const sections = new Map(
  [...pages.values()]
    .flatMap((page) => page.split(/^## tidecache\/?/m).slice(1))
    .map((text) => [text.slice(0, text.indexOf('\n')) || 'index', text]),
);

test('the reference is up to date with the doc comments', () => {
  for (const [file, text] of pages) {
    const remedy = `\`cargo xtask fix\` writes ${file} anew`;
    assert.equal(readFileSync(inRoot(file), 'utf8'), text, remedy);
  }
});

test('each method and property of a class has a signature and a description', () => {
  const members = [...pages.values()].join('').match(/^#### .*\n[^#]*/gm);
  assert.ok(members.length > 100, `${members.length} members`);
  const isDescribed = (text) =>
    /^.*\.constructor\n|```typescript\n[^]+?```\n\n(?!See )./.test(text);
  assert.deepEqual(
    members.filter((text) => !isDescribed(text)),
    [],
  );
});

/**
 * Calls a method on a closed cache, which sends nothing but still rejects methods that its backend
 * does not support. An iterator reports that only at its first item, and only on an open cache.
 */
async function call(name, closed, open) {
  const result = await closed[name]();
  if (result?.next !== undefined) await open[name]().next();
}

test('the reference has no comments for the linter', () => {
  for (const [file, text] of pages) assert.ok(!text.includes('eslint-'), file);
});

test('the table in api.md shows which members each kind of cache supports', async (t) => {
  const node = new CacheNode();
  t.after(() => node[Symbol.asyncDispose]());
  const { url } = await node.listen();
  const create = (engine) => [
    new TTLCache(),
    new DistributedCache({ nodes: [url] }),
    new DistributedCache({ engine }),
  ];
  const caches = create(redisEngine({ url }));
  for (const cache of caches) await cache.close();
  const open = create(customEngine(new ListedRows().driver()));
  t.after(() => Promise.all(open.map((cache) => cache.close())));
  const rows = [...pages.get('docs/api.md').matchAll(/^\| `(\w+)` \| (.+) \| (.+) \| (.+) \|$/gm)];
  assert.ok(rows.length > 40, `${rows.length} rows`);
  for (const [, name, ...cells] of rows) {
    for (const [at, cache] of caches.entries()) {
      const code = await call(name, cache, open[at]).catch((error) => error.code);
      const isOffered = name in cache && code !== 'ERR_CACHE_UNSUPPORTED';
      assert.equal(cells[at] !== 'no', isOffered, `${name}, column ${at + 1}`);
    }
  }
});

test('the reference names each export of the package under its import', () => {
  assert.ok(sections.size > 15, `${sections.size} imports`);
  for (const [file, text] of sections) {
    const declarations = readFileSync(inRoot('pkg', `${file}.d.cts`), 'utf8');
    const lists = [...declarations.matchAll(/^export (?:type )?\{ (.*) \};$/gm)];
    const names = lists.flatMap(([, list]) => list.match(/\w+(?=,|$)/g));
    assert.notEqual(names.length, 0, file);
    for (const name of names) assert.ok(text.match(/\w+/g).includes(name), `${file}: ${name}`);
  }
});

test('the reference names each option that the main calls accept', async () => {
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
        assert.match(sections.get(file), new RegExp(`^(?:- |It has .*)\`${name}\\b`, 'm'), name);
      }
      return true;
    });
  }
});
