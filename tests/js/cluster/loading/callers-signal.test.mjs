/** Loaders that use the signal of their caller instead of their own, in both classes. */
import assert from 'node:assert/strict';

import '../../../lib/untracked.mjs';
import { load } from '../../../lib/package.mjs';
import { elapse } from '../../../lib/time/virtual-time.mjs';
import { slow, test } from '../../lib/two-clients.mjs';

const { TTLCache } = await load();

/** The error of each client for a request that was aborted with `reason`. */
const ERRORS = {
  fetch: (reason) => reason,
  'a wrapper': (cause) => new Error('no user', { cause }),
  axios: () => new Error('canceled'),
};

/** Resolves with `value` after `ms`, or rejects when `signal` aborts. */
function request(value, signal, errorOf, ms = 1_000) {
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(errorOf(signal.reason)));
    elapse(ms).then(() => resolve(value));
  });
}

const CALLS = {
  getOrSet: (cache, loader, options) => cache.getOrSet('a', loader, options),
  getOrSetMany: async (cache, loader, options) =>
    (await cache.getOrSetMany(['a', 'b'], async () => ({ a: await loader(), b: 0 }), options)).get(
      'a',
    ),
};

const CACHES = {
  TTLCache: ({ logged }) => new TTLCache({ logger: { error: (error) => logged.push(error) } }),
  DistributedCache: ({ a }) => a,
};

for (const [name, open] of Object.entries(CACHES)) {
  for (const [method, call] of Object.entries(CALLS)) {
    const get = (
      cache,
      value,
      { signal } = new AbortController(),
      options = {},
      errorOf = ERRORS.fetch,
    ) => call(cache, () => request(value, signal, errorOf), { ...options, signal });

    for (const when of ['just before', 'after']) {
      test(`${method} does not get the abort of another call ${when} it: ${name}`, async (all) => {
        const cache = open(all);
        const first = new AbortController();
        const aborted = assert.rejects(get(cache, 1, first), { name: 'AbortError' });
        await elapse(100);
        const early = when === 'after' ? get(cache, 2) : undefined;
        await elapse(100);
        first.abort();
        assert.equal(await (early ?? get(cache, 2)), 2);
        await aborted;
        assert.deepEqual(all.logged, []);
      });
    }

    test(`${method} outlasts several callers that abort in turn: ${name}`, async (all) => {
      const cache = open(all);
      const leaving = [1, 2, 3].map(() => new AbortController());
      const aborted = leaving.map((one) => get(cache, 1, one).catch(({ name }) => name));
      const last = get(cache, 2).catch(({ name }) => name);
      for (const one of leaving) {
        await elapse(100);
        one.abort();
      }
      assert.equal(await last, 2);
      assert.deepEqual(await Promise.all(aborted), Array(3).fill('AbortError'));
    });

    test(`${method} recovers while steady callers each time out: ${name}`, async (all) => {
      const cache = open(all);
      const answers = [];
      for (let at = 0; at < 40; at++) {
        const caller = new AbortController();
        elapse(1_150).then(() => caller.abort());
        // The first request hangs. A caller that has waited for it has no time for its own.
        const loader = () => request(at, caller.signal, ERRORS.fetch, at === 0 ? 2_000 : 1_000);
        answers.push(call(cache, loader, { signal: caller.signal }).catch(({ name }) => name));
        await elapse(100);
      }
      const late = (await Promise.all(answers)).slice(20);
      assert.equal(typeof late[0], 'number');
      assert.deepEqual(late, Array(20).fill(late[0]));
    });

    for (const [client, errorOf] of Object.entries(ERRORS)) {
      test(`${method} neither keeps nor logs the abort of ${client}: ${name}`, async (all) => {
        const cache = open(all);
        const options = name === 'TTLCache' ? { cacheErrors: '1m' } : {};
        const first = new AbortController();
        const aborted = assert.rejects(get(cache, 1, first, options, errorOf), {
          name: 'AbortError',
        });
        await elapse(100);
        first.abort();
        await aborted;
        await elapse(100);
        assert.equal(await get(cache, 2, undefined, options), 2);
        assert.deepEqual(all.logged, []);
      });
    }

    test(`${method} gets a real error of the source, also after an abort: ${name}`, async (all) => {
      const cache = open(all);
      const loader = slow(1_000, new Error('down'));
      const first = new AbortController();
      const aborted = call(cache, loader, { signal: first.signal }).catch(({ name }) => name);
      await elapse(100);
      const others = [1, 2, 3].map(() => assert.rejects(call(cache, loader), /down/));
      await elapse(100);
      first.abort();
      await Promise.all(others);
      assert.deepEqual([await aborted, loader.runs], ['AbortError', 1]);
    });
  }
}
