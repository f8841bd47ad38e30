/** One `AbortSignal` that many calls share, like the signal of a request. */
import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';

import { load } from '../../lib/package.mjs';
import { virtualTest as test } from '../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');
const { DistributedCache } = await load('tidecache/cluster');

const KEYS = Array.from({ length: 50 }, (_, at) => `key ${at}`);
const nodes = ['http://127.0.0.1:1'];

/** The APIs that wait for a key with a signal. Their loaders settle when `loaded` does. */
const WAYS = {
  'TTLCache.getOrSet'(loaded) {
    const cache = new TTLCache();
    return (key, signal) => cache.getOrSet(key, () => loaded, { signal });
  },
  'LRUCache.fetch'(loaded) {
    const cache = new LRUCache({ max: 99, fetchMethod: () => loaded });
    return (key, signal) => cache.fetch(key, { signal });
  },
  'DistributedCache.get'() {
    const cache = new DistributedCache({ nodes, timeout: 50 });
    return (key, signal) => cache.get(key, undefined, { signal });
  },
};

for (const [name, makeWay] of Object.entries(WAYS)) {
  test(`${name}: waiting calls share one abort listener, and remove it at the end`, async () => {
    const { promise, resolve } = withResolvers();
    const ask = makeWay(promise);
    const { signal } = new AbortController();
    const calls = KEYS.map((key) => ask(key, signal));
    const settled = Promise.allSettled(calls);
    while (getEventListeners(signal, 'abort').length === 0) {
      await new Promise((next) => setImmediate(next));
    }
    assert.equal(getEventListeners(signal, 'abort').length, 1);
    resolve('loaded');
    await settled;
    assert.equal(getEventListeners(signal, 'abort').length, 0);
  });

  test(`${name}: aborting the signal ends all waiting calls`, async () => {
    const ask = makeWay(new Promise(() => undefined));
    const controller = new AbortController();
    const calls = KEYS.map((key) => ask(key, controller.signal));
    const settled = Promise.allSettled(calls);
    await new Promise((next) => setImmediate(next));
    controller.abort(new Error('the request is over'));
    for (const { reason } of await settled) assert.equal(reason.message, 'the request is over');
  });
}

function withResolvers() {
  let resolve;
  const promise = new Promise((done) => {
    resolve = done;
  });
  return { promise, resolve };
}
