/**
 * What programs of 0.1.0 do with a `DistributedCache`: each call's name, the call, and what comes
 * of it. `record.mjs` writes down what is said meanwhile.
 */
import { until } from '../../../lib/wait.mjs';
import { VALUES } from './values.mjs';

/** `cache` is the client, `near` its near cache, `other` says commands of another program. */
const ENTRIES = [
  ['connect()', ({ cache }) => cache.connect(), undefined],
  ["set('a', 'one', '1m')", ({ cache }) => cache.set('a', 'one', '1m'), true],
  ["get('a')", ({ cache }) => cache.get('a'), 'one'],
  ["get('nothing', 'else')", ({ cache }) => cache.get('nothing', 'else'), 'else'],
  ["has('a')", ({ cache }) => cache.has('a'), true],
  ["getEntry('a')", async ({ cache }) => (await cache.getEntry('a')).value, 'one'],
  ["touch('a', '2m')", ({ cache }) => cache.touch('a', '2m'), true],
  ["touch('nothing')", ({ cache }) => cache.touch('nothing'), false],
  ["delete('a')", ({ cache }) => cache.delete('a'), true],
  ["get('a'), deleted", ({ cache }) => cache.get('a'), undefined],
  ["delete('a'), deleted", ({ cache }) => cache.delete('a'), false],
  [
    "setMany({ 'n:1': 1, 'n:2': 2 })",
    ({ cache }) => cache.setMany({ 'n:1': 1, 'n:2': 2 }),
    undefined,
  ],
  [
    "getMany(['n:1', 'n:2', 'n:3'])",
    async ({ cache }) => [...(await cache.getMany(['n:1', 'n:2', 'n:3'])).values()],
    [1, 2, undefined],
  ],
  ["deleteMany(['n:1'])", ({ cache }) => cache.deleteMany(['n:1']), 1],
  ["getOrSet('load', loader)", ({ cache }) => cache.getOrSet('load', async () => 'new'), 'new'],
  ["getOrSet('load'), loaded", ({ cache }) => cache.getOrSet('load', () => 'no'), 'new'],
  [
    "getOrSet('broken', loader that throws)",
    ({ cache }) =>
      cache.getOrSet('broken', () => Promise.reject(new Error('no'))).catch(() => 'no'),
    'no',
  ],
];

const KINDS = Object.entries(VALUES).flatMap(([kind, value]) => [
  [`set('kind', ${kind})`, ({ cache }) => cache.set('kind', value), true],
  [`get('kind'), ${kind}`, ({ cache }) => cache.get('kind'), value],
]);

/** Calls of a client of nodes. */
export const NODE_CALLS = [
  ...ENTRIES,
  ...KINDS,
  ['clear()', ({ cache }) => cache.clear(), undefined],
  ["get('kind'), cleared", ({ cache }) => cache.get('kind'), undefined],
];

/** Calls of a client that asks nodes by HTTP. */
export const FETCH_CALLS = ENTRIES;

const ONE = { consistency: 'one' };
const copied = async ({ cache, near }) => {
  await until('a copy is kept', () => cache.get('k', undefined, ONE).then(() => near.size > 0));
  return near.size;
};
const dropped = async ({ near }) => {
  await until('the copy is dropped', () => near.size === 0);
  return near.size;
};

/** Calls of a client with a near cache, which has to hear of others' writes. */
export const NEAR_CALLS = [
  ['connect()', ({ cache }) => cache.connect(), undefined],
  ["set('k', 'v')", ({ cache }) => cache.set('k', 'v'), true],
  ["get('k', undefined, { consistency: 'one' }), kept", copied, 1],
  ["another program sets 'k'", ({ other }) => other('SET', 'k', 'w'), undefined],
  ["the copy of 'k' is dropped", dropped, 0],
];

/** Calls of a client of a gateway, `redisEngine({ url })`. */
export const ENGINE_CALLS = [
  ...ENTRIES,
  [
    "set('a', 'first', { ifAbsent: true })",
    ({ cache }) => cache.set('a', 'first', { ifAbsent: true, ttl: Infinity }),
    true,
  ],
  [
    "set('a', 'second', { ifAbsent: true })",
    ({ cache }) => cache.set('a', 'second', { ifAbsent: true }),
    false,
  ],
  [
    "compareAndSet('a', version, 'third')",
    async ({ cache }) => cache.compareAndSet('a', (await cache.getEntry('a')).version, 'third'),
    true,
  ],
  ['clear()', ({ cache }) => cache.clear(), undefined],
  ["get('a'), cleared", ({ cache }) => cache.get('a'), undefined],
  ["set('k', 'v')", ({ cache }) => cache.set('k', 'v'), true],
  ["get('k', undefined, { consistency: 'one' }), kept", copied, 1],
  ["another program sets 'k'", ({ other }) => other('SET', 'k', 'w'), undefined],
  ["the copy of 'k' is dropped", dropped, 0],
];
