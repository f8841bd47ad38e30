/** A response that is purged or invalidated while its body is downloading is not stored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { load } from '../../lib/package.mjs';

const { createCache } = await load('tidecache/http');
const URL_A = 'https://example.com/a';

/** Returns a cache over an origin whose bodies end when `finish` is called. */
function slowCache() {
  let asked = 0;
  let finish;
  const network = async (request) => {
    asked++;
    if (request.method !== 'GET') return new Response(null, { status: 204 });
    const body = new ReadableStream({
      start(controller) {
        controller.enqueue(new TextEncoder().encode(`body ${asked}`));
        finish = () => controller.close();
      },
    });
    return new Response(body, { headers: { 'cache-control': 'max-age=60' } });
  };
  const cache = createCache({ storage: 'memory', clock: { now: () => 0 } });
  return { cache, ask: cache.fetch(network), asked: () => asked, finish: () => finish() };
}

/** Runs `meanwhile` during a download. Resolves with how often the next call reaches the origin. */
async function interrupted(meanwhile) {
  const { cache, ask, asked, finish } = slowCache();
  const response = await ask(URL_A);
  await meanwhile(cache, ask);
  finish();
  assert.equal(await response.text(), 'body 1', 'the caller has it all the same');
  await cache.settled();
  const before = asked();
  const again = ask(URL_A);
  const late = (await again).text();
  if (asked() > before) finish();
  await late;
  return asked() - before;
}

test('a slow response is stored if nothing invalidates it meanwhile', async () => {
  assert.equal(await interrupted(async () => {}), 0);
});

test('purge and clear also remove a response that is still being stored', async () => {
  assert.equal(await interrupted((cache) => cache.purge({ url: URL_A })), 1);
  assert.equal(await interrupted((cache) => cache.purge({ prefix: 'https://example.com/' })), 1);
  assert.equal(await interrupted((cache) => cache.clear()), 1);
  assert.equal(await interrupted((cache) => cache.clearPartition('')), 1);
});

test('unrelated purges cancel a running write only if there are very many', async () => {
  const beside = (count) => async (cache) => {
    for (let at = 0; at < 500; at++) await cache.purge({ tag: `${at % count}` });
  };
  assert.equal(await interrupted(beside(200)), 0);
  assert.equal(await interrupted(beside(300)), 1, 'not all of them are remembered');
});

test('a POST invalidates a response that is still being stored', async () => {
  const post = (_, ask) => ask(URL_A, { method: 'POST', body: 'x' });
  assert.equal(await interrupted(post), 1);
});
