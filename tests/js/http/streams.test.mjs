/** Endless response streams are not stored, and do not block other calls. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';

import { untilCollected } from '../../lib/garbage.mjs';
import { load } from '../../lib/package.mjs';

const { CacheFirst, createCache, NetworkOnly } = await load('tidecache/http');

const URL_A = 'https://a.example/log';

/** Returns a cache in virtual time, whose network answers with bodies that the test writes. */
function start(t, type, options = {}, strategy = new CacheFirst()) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const [bodies, refused] = [[], []];
  const on = ({ type, reason }) => type === 'refused' && refused.push(reason);
  const cache = createCache({ on, ...options });
  const network = async () => {
    const body = new ReadableStream({ start: (controller) => void bodies.push(controller) });
    return new Response(body, { headers: { 'content-type': type } });
  };
  /** Resolves with whether `work` ends within `ms` of virtual time. */
  const ends = async (work, ms) => {
    let hasEnded = false;
    void work.then(() => (hasEnded = true));
    for (let passed = 0; passed <= ms; passed += 100) {
      await turn();
      if (hasEnded) return true;
      t.mock.timers.tick(100);
    }
    return false;
  };
  return { cache, bodies, refused, ends, get: cache.fetch(network, strategy) };
}

for (const type of ['text/event-stream; charset=utf-8', 'multipart/x-mixed-replace; boundary=a'])
  test(`a stream of ${type} passes through, and delays neither calls nor close`, async (t) => {
    const { cache, get, ends, refused } = start(t, type);
    assert.ok(await ends(Promise.all([get(URL_A), get(URL_A)]), 0));
    assert.ok(await ends(cache.close(), 0));
    assert.deepEqual(refused, Array(2).fill('it is a stream without an end'));
  });

test('an event stream need not send anything within the timeout', async (t) => {
  const strategy = new NetworkOnly({ networkTimeoutSeconds: 1 });
  const { get, ends } = start(t, 'text/event-stream', {}, strategy);
  assert.ok(await ends(get(URL_A), 0));
});

test('an endless body delays other calls and close by 1 s, and stays readable', async (t) => {
  const { cache, bodies, get, ends } = start(t, 'application/x-ndjson');
  const reader = (await get(URL_A)).body.getReader();
  assert.ok(await ends(get(URL_A), 1_200));
  assert.ok(await ends(get(URL_A), 1_200));
  assert.ok(await ends(cache.close(), 1_200));
  bodies[0].enqueue(Uint8Array.of(7));
  assert.deepEqual((await reader.read()).value, Uint8Array.of(7));
});

test('settled gives up on an open body, which is stored if it ends after all', async (t) => {
  const { cache, bodies, get, ends } = start(t, 'text/plain');
  const read = (await get(URL_A)).text();
  assert.equal(await ends(cache.settled(), 4_000), false);
  assert.ok(await ends(cache.settled(), 1_200));
  bodies[0].enqueue(new TextEncoder().encode('late'));
  bodies[0].close();
  await read;
  await cache.settled();
  assert.equal(await (await get(URL_A)).text(), 'late');
});

test('open bodies together take no more than maxBytes', async (t) => {
  const { bodies, get, refused } = start(t, 'text/plain', { maxBytes: 10_000 });
  for (let at = 0; at < 10; at++) {
    const reader = (await get(URL_A + at)).body.getReader();
    bodies[at].enqueue(new Uint8Array(4_000));
    assert.equal((await reader.read()).value.length, 4_000);
    await turn();
  }
  assert.equal(refused.length, 8);
});

test('unfinished bodies count only against the maxBytes of their cacheName', async (t) => {
  const { cache, bodies, get, refused } = start(t, 'text/plain');
  const reader = (await get(URL_A)).body.getReader();
  bodies[0].enqueue(new Uint8Array(20_000));
  await reader.read();
  const small = new CacheFirst({ cacheName: 'small', maxBytes: 10_000 });
  await (await cache.fetch(async () => new Response('a'), small)(URL_A)).text();
  await turn();
  assert.deepEqual([refused, cache.stats().entries], [[], 1]);
});

test('a stream that is no longer being stored is read only as its caller reads', async () => {
  let chunks = 0;
  const pull = (controller) => {
    controller.enqueue(new Uint8Array(1 << 18));
    if (++chunks === 200) controller.close();
  };
  const cache = createCache({ maxBytes: '2MB' });
  let count = 0;
  const network = async () => new Response(count++ === 0 ? new ReadableStream({ pull }) : '');
  const get = cache.fetch(network, new CacheFirst());
  await Promise.all([get(URL_A), get(URL_A)]);
  await cache.settled();
  await turn();
  assert.ok(chunks < 30, `${chunks} chunks were read for nobody`);
});

test('the cache lets go of a stream that it has stored', async () => {
  const [cache, references] = [createCache(), []];
  const network = async () => {
    const response = new Response('page');
    references.push(new WeakRef(response.body));
    return response;
  };
  await cache
    .fetch(
      network,
      new CacheFirst(),
    )(URL_A)
    .then((response) => response.text());
  await cache.settled();
  await untilCollected('the stream', references);
  assert.equal(cache.stats().entries, 1);
});
