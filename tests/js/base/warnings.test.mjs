/** Warnings: a call that is valid but probably a mistake causes one warning. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load, loadFresh } from '../../lib/package.mjs';

const { bytes } = await load('tidecache/bytes');

/** Resolves with the warnings that a new copy of the package logs while `work` uses it. */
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

/** Code that causes a warning, keyed by a pattern of the warning's text. */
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
    for (const given of [new Map([['ttl', 1]]), []]) {
      await cache.set('a', 1, given);
      const { createdAt, expiresAt } = await cache.getEntry('a');
      assert.equal(expiresAt - createdAt, 3_600_000, 'as ever');
    }
  },
  'the TTL is an invalid Date': async ({ TTLCache }) => {
    const cache = new TTLCache({ defaultTtl: '1h' });
    await cache.set('a', 1, new Date(NaN));
    await cache.getOrSet('b', () => 1, new Date(NaN));
    await assert.rejects(cache.set('c', 1, { ttl: new Date(NaN) }), /RangeError.*invalid Date/);
    for (const key of ['a', 'b']) {
      const { createdAt, expiresAt } = await cache.getEntry(key);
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

/** Calls whose last argument is ignored. */
const SURPLUS = [
  ['expire', 'a', 60],
  ['expire', 'a', '1m'],
  ['expire', 'a', new Date()],
  ['expire', 'a', { ttl: 60 }],
  ['clear', 'a'],
  ['clear', ['a']],
  ['clear', /a/],
  ['keys', 'a*'],
  ['entries', { prefix: 'a' }],
  ['items', 1],
  ['delete', 'a', 'b'],
  ['deleteMany', ['a'], ['b']],
  ['has', 'a', 'b'],
  ['take', 'c', 'default'],
  ['peek', 'c', 'default'],
  ['getOrThrow', 'a', 'a message'],
  ['touch', 'a', '1m', 'NX'],
  ['set', 'a', 3, '1m', 'NX'],
  ['setMany', { c: 3 }, '1m', { tags: ['t'] }],
  ['update', 'a', String, '1m', { tags: ['t'] }],
  ['increment', 'a', 1, '1m', { tags: ['t'] }],
  ['getOrSet', 'c', () => 3, '1m', { tags: ['t'] }],
  ['getOrSetEntry', 'c', () => 3, '1m', { tags: ['t'] }],
  ['getOrSetMany', ['c'], () => ({ c: 3 }), '1m', { tags: ['t'] }],
];

const SYNC = ['clear', 'keys', 'entries', 'delete', 'has', 'peek', 'set'];
const SYNC_GET = ['get', 'c', 'default'];

/** The objects that have the methods of a cache or namespace. */
const VIEWS = [(cache) => cache, (cache) => cache.sync, (cache) => cache.transaction()];

/** Resolves with the result of a call and the entries after it. */
async function outcomeOf(cache, view, method, args) {
  await cache.setMany({ a: 1, b: 2 });
  const result = await view(cache)[method](...args);
  return [await (result?.next?.() ?? result), await cache.items()];
}

test('a surplus argument changes no result, and is warned of once', async () => {
  const { TTLCache: Plain } = await load();
  for (const scope of [(cache) => cache, (cache) => cache.namespace('n')]) {
    for (const view of VIEWS) {
      const isSync = view === VIEWS[1];
      const has = ([method]) => (isSync ? SYNC.includes(method) : method in view(new Plain()));
      for (const [method, ...args] of [...SURPLUS.filter(has), ...(isSync ? [SYNC_GET] : [])]) {
        const warnings = await warningsOf(async ({ TTLCache }) => {
          const call = (given) => outcomeOf(scope(new TTLCache()), view, method, given);
          assert.deepEqual(await call(args), await call(args.slice(0, -1)));
          await call(args);
        });
        assert.equal(warnings.length, 1, method);
        assert.match(warnings[0], new RegExp(`${method} ignores argument ${args.length}; `));
      }
    }
  }
});

test('the arguments that map, forEach and events add cause no warning', async () => {
  const warnings = await warningsOf(async ({ TTLCache }) => {
    const cache = new TTLCache();
    const keys = ['a', 'b'];
    for (const view of [cache, cache.sync, cache.namespace('n').sync]) {
      const more = view === cache ? ['touch', 'take', 'expire'] : ['peek'];
      for (const method of ['get', 'has', 'delete', 'clear', ...more]) {
        for (const list of [keys, new Set(keys), new Map([keys])]) list.forEach(view[method], view);
      }
      Array.from(keys, view.delete, view);
      await view.delete('a', { id: 7 });
      for (const args of [[new Event('click')], ['SIGUSR2', 12], [0], [{ id: 7 }], [undefined]]) {
        await view.clear(...args);
      }
      // Test runners pass a callback to a hook that declares a parameter, and wait for its call.
      assert.deepEqual([view.clear.length, view.delete.length], [0, 1]);
    }
  });
  assert.deepEqual(warnings, []);
});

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
