/** What is accepted and can hardly be meant is warned of, once. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../lib/package.mjs';

const { bytes } = await load('tidecache/bytes');

/** Resolves with what a new copy of the package warns of while `work` uses it. */
async function warningsOf(work) {
  const warnings = [];
  const { warn } = console;
  console.warn = (message) => warnings.push(message);
  try {
    await work(await loadFresh());
  } finally {
    console.warn = warn;
  }
  return warnings;
}

/** Steps that end in a warning, by what it says. */
const WARNINGS = {
  'as a default of a namespace': async ({ TTLCache }) => {
    const cache = new TTLCache();
    await cache.set('a', 1);
    const { version: ifVersion } = await cache.getEntry('a');
    assert.equal(await cache.namespace('part', { ifVersion }).set('a', 1), true);
  },
  'retries needs a function': async ({ TTLCache }) => {
    const tx = new TTLCache().transaction({ retries: 3 });
    assert.equal(await tx.set('a', 1), true);
  },
  'forEach\\(f\\) calls f\\(value, key': async ({ TTLCache }) => {
    const cache = new TTLCache();
    new Set(['key']).forEach(cache.set, cache);
    assert.equal(await cache.get('key'), 'key');
    new Map([['key', 'value']]).forEach(cache.set, cache);
    assert.equal(await cache.get('value'), 'key');
  },
  'options must be a plain object': async ({ TTLCache }) => {
    const cache = new TTLCache({ defaultTtl: '1h' });
    for (const given of [new Map([['ttl', 1]]), new Date(NaN), []]) {
      await cache.set('a', 1, given);
      const { createdAt, expiresAt } = await cache.getEntry('a');
      assert.equal(expiresAt - createdAt, 3_600_000, 'as ever');
    }
  },
  'await the Promise': async ({ TTLCache }) => {
    assert.equal(new TTLCache(Promise.resolve({ maxSize: 1 })).maxSize, Infinity, 'as ever');
  },
  'plain object; await': async ({ TTLCache }) => {
    assert.equal(await new TTLCache().set('a', 1, Promise.resolve({ ttl: 1 })), true);
  },
  'iterate with for await': async ({ TTLCache }) => {
    const cache = new TTLCache();
    await cache.set('a', 1);
    assert.deepEqual(Array.from(cache.keys()), [], 'as ever');
  },
  'third item of a pair': async ({ TTLCache }) => {
    const cache = new TTLCache();
    await cache.setMany([['a', 1, 5]]);
    assert.deepEqual(await cache.items(), [['a', 1]]);
  },
  'loses the methods of User': async ({ TTLCache }) => {
    class User {
      name = 'Ada';
    }
    const cache = new TTLCache({ clone: true });
    await cache.set('a', { users: [new User(), Object.create(null), { constructor: 'Ford' }] });
  },
  'never calls clone': async ({ TTLCache }) => {
    const cache = new TTLCache({ storage: bytes(), clone: () => 'copy' });
    await cache.set('a', 'text');
    assert.equal(await cache.get('a'), 'text');
  },
};

for (const [text, work] of Object.entries(WARNINGS)) {
  test(`a warning that says '${text}' comes once`, async () => {
    const warnings = await warningsOf(async (entry) => {
      await work(entry);
      await work(entry);
    });
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], new RegExp(`^tidecache: .*${text}`));
  });
}

test('a console that throws, or none, stops nothing', async () => {
  const { console } = globalThis;
  const bare = [undefined, { warn: () => JSON.parse('') }];
  for (const one of bare) {
    const { TTLCache } = await loadFresh();
    globalThis.console = one;
    try {
      assert.equal(await new TTLCache().transaction({ retries: 1 }).set('a', 1), true);
    } finally {
      globalThis.console = console;
    }
  }
});
