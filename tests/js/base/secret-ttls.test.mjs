/** A string in the place of a TTL may be the cached value, so no error or warning shows it. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { inspect } from 'node:util';

import { Cluster } from '../../lib/cluster/in-process.mjs';
import { load } from '../../lib/package.mjs';
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const { duration, TTLCache, withCache } = await load();

const cluster = new Cluster({ ids: ['a'], maxTimeout: LONG_TIMEOUT_MS });
const client = cluster.client({ timeout: LONG_TIMEOUT_MS });
await cluster.warm();
after(() => cluster.close());

const PROBLEMS = {
  hush: /ttl is a string that is not a duration/,
  48151623: /ttl is a string without a unit/,
  '4815 hush': /ttl is a string with an unknown unit/,
  '0000d': /ttl is a string that means 0/,
};

const CALLS = [
  (cache, text) => cache.set('k', 60, text),
  (cache, text) => cache.set('k', 60, { ttl: text }),
  (cache, text) => cache.setMany({ k: 60 }, text),
  (cache, text) => cache.touch('k', text),
  (cache, text) => cache.namespace('n', text),
  (cache, text) => cache.getOrSet('k', () => 1, text),
  (cache, text) => cache.getOrSet('k', () => text, { ttl: (value) => value }),
  (cache, text) => cache.getOrSet('k', ({ setOptions }) => setOptions(text)),
  (cache, text) => cache.getOrSetMany(['k'], () => [['k', text]], { ttl: (value) => value }),
  (cache, text) => withCache(cache, () => text, { keyPrefix: 'f', ttl: (value) => value })(),
];
const LOCAL_CALLS = [
  (cache, text) => cache.sync.set('k', 60, text),
  (cache, text) => cache.update('k', () => 1, text),
  (cache, text) => cache.increment('k', 1, text),
  (cache, text) => cache.transaction((tx) => tx.set('k', 60, text)),
];

/** Resolves with everything that a call throws or reports, as a log would show it. */
async function errorsOf(cache, call, text) {
  const errors = [];
  const stop = cache.on('error', (event) => errors.push(event));
  try {
    await call(cache, text);
  } catch (error) {
    errors.push(error);
  }
  stop();
  return inspect(errors, { depth: 9 });
}

for (const [cache, calls] of [
  [new TTLCache(), [...CALLS, ...LOCAL_CALLS]],
  [client, CALLS],
]) {
  test(`ttl: a ${cache.constructor.name} describes a wrong string, and hides it`, async () => {
    for (const [text, problem] of Object.entries(PROBLEMS)) {
      for (const call of calls) {
        const shown = await errorsOf(cache, call, text);
        assert.match(shown, problem, `${call}: ${shown}`);
        assert.ok(shown.includes('set(key, value, ttl)') && !shown.includes(text), shown);
      }
    }
  });
}

test('ttl: a string above maxTtl is not shown', async () => {
  for (const call of CALLS) {
    const shown = await errorsOf(client, call, '48151623d');
    assert.match(shown, /pass at most maxTtl/);
    assert.doesNotMatch(shown, /48151623/);
  }
});

test('cacheErrors: a string that the function returns is not shown', async () => {
  const fail = () => Promise.reject(new Error('down'));
  const call = (cache, text) => cache.getOrSet('k', fail, { cacheErrors: () => text });
  const shown = await errorsOf(new TTLCache(), call, 'hush');
  assert.match(shown, /cacheErrors is a string that is not a duration/);
  assert.doesNotMatch(shown, /hush/);
});

test('the errors of defaultTtl and duration do show the invalid string', () => {
  assert.throws(() => new TTLCache({ defaultTtl: '5 min' }), /defaultTtl is "5 min"/);
  assert.throws(() => duration('5 min'), /a duration is "5 min"/);
});
