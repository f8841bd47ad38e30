/** Damaged records of stored responses. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { forMutations, mutateBytes, mutateJson } from '../../lib/mutate.mjs';
import { load } from '../../lib/package.mjs';

const { createCache } = await load('tidecache/http');

const ADDRESS = 'http://origin.test/a';
const headers = { 'cache-control': 'max-age=600', 'cache-tag': 'a', etag: '"1"', vary: 'accept' };
const network = async () => new Response('body', { headers });

/** Stores a response. Returns its line of the journal, and `openWith`, which replaces that line. */
async function stored(t) {
  const directory = mkdtempSync(path.join(tmpdir(), 'tidecache-damage-'));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const open = () => createCache({ storage: { directory }, on() {} });
  const first = open();
  await (await first.fetch(network)(ADDRESS, { headers: { accept: 'a/b' } })).text();
  await first.close();
  const folder = path.join(directory, encodeURIComponent('tidecache/default'));
  const [journal, bodies] = ['journal.ndjson', 'bodies'].map((name) => path.join(folder, name));
  const [id] = readdirSync(bodies);
  const openWith = (line) => {
    rmSync(bodies, { recursive: true });
    mkdirSync(bodies);
    writeFileSync(path.join(bodies, id), 'body');
    writeFileSync(journal, line);
    return open();
  };
  return { line: readFileSync(journal), openWith };
}

test('a record that no Response can be made of is a miss', async (t) => {
  const { line, openWith } = await stored(t);
  const { put } = JSON.parse(line);
  const bodyWith = async (change) => {
    const cache = openWith(`${JSON.stringify({ put: { ...put, ...change } })}\n`);
    const get = cache.fetch(async () => new Response('new'));
    const body = await (await get(ADDRESS, { headers: { accept: 'a/b' } })).text();
    await cache.close();
    return body;
  };
  const withField = (field) => ({ headers: `${put.headers}${field}\n` });
  assert.equal(await bodyWith(withField('a:\xfc\t\x01"')), 'body');
  // The response of a custom `fetch` may have no `statusText`.
  assert.equal(await bodyWith({ statusText: undefined }), 'body');
  for (const change of [
    ...['a b:c', ':c', 'a:€', 'a:b\0c', 'a:b\rc'].map(withField),
    ...[{ status: 99 }, { status: 600 }, { statusText: { toString: 7 } }],
    { id: `../bodies/${put.id}` },
  ]) {
    assert.equal(await bodyWith(change), 'new', JSON.stringify(change));
  }
});

test('a record with a damaged range or id fails no purge', async (t) => {
  const { line, openWith } = await stored(t);
  const parts = [null, {}, { is: { toString: 7 }, asked: 'bytes=0-3' }].map((part) => ({ part }));
  const ids = ['\0', '', '..', 'a'.repeat(300)].map((id) => ({ id }));
  for (const change of [...parts, ...ids]) {
    const cache = openWith(`${JSON.stringify({ put: { ...JSON.parse(line).put, ...change } })}\n`);
    assert.equal(await cache.purge({ tag: 'a' }), 0, JSON.stringify(change));
    await cache.close();
  }
});

test('a redirected response whose URLs are damaged fails no call', async (t) => {
  const { line, openWith } = await stored(t);
  for (const change of [{ url: '€', finalUrl: ADDRESS }, { finalUrl: 'http://[' }]) {
    const cache = openWith(`${JSON.stringify({ put: { ...JSON.parse(line).put, ...change } })}\n`);
    const response = await cache.fetch(network)(ADDRESS, { headers: { accept: 'a/b' } });
    assert.equal(await response.text(), 'body');
    await cache.close();
  }
});

test('with a damaged record, fetch returns the body, and no call fails', async (t) => {
  const { line, openWith } = await stored(t);
  const { put } = JSON.parse(line);
  const optional = [{}, { finalUrl: ADDRESS }, { part: { is: 'bytes 0-3/9', asked: 'bytes=0-3' } }];
  const make = (random) =>
    random.happens(0.3)
      ? mutateBytes(random, line)
      : `${JSON.stringify({ put: mutateJson(random, { ...put, ...random.pick(optional) }) })}\n`;
  await forMutations(60, make, async (bytes) => {
    const cache = openWith(bytes);
    const get = (from) => cache.fetch(from)(ADDRESS, { headers: { accept: 'a/b' } });
    // The journal has no checksum, so a status that has become another valid one may be served.
    const response = await get(network);
    const isBodiless = [204, 205, 304].includes(response.status);
    assert.equal(await response.text(), isBodiless ? '' : 'body');
    await cache.settled();
    await cache.purge({ tag: 'other' });
    await cache.purge({ prefix: 'http://origin.test/' });
    assert.equal(await (await get(network)).text(), 'body');
    await cache.close();
  });
});
