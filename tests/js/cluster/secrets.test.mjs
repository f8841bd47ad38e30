/** No error that the package creates shows a cached value, however it is logged. */
import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect } from 'node:util';

import { load } from '../../lib/package.mjs';
import { loadSources } from '../../lib/source.mjs';

const { TTLCache } = await load();
const { LRUCache } = await load('tidecache/lru');
const { bytes } = await load('tidecache/bytes');
const { dump, load: loadSnapshot, persistIn } = await load('tidecache/persist');
const { jsonCodec } = await load('tidecache/cluster');
// One bundle, because the codec recognizes the errors of its own copy of devalue.
const sources = await loadSources({
  codec: 'base/codec.ts',
  types: 'cluster/client/formats/value-types.ts',
});
const { decode, encode } = sources.codec;
const { ValueTypes } = sources.types;

const SECRET = 'hunter2';

class Account {
  passwordHash = SECRET;
}

class Money {}
const types = new ValueTypes({
  Money: { is: (value) => value instanceof Money, encode: () => 1, decode: () => new Money() },
});

/** Returns all that a logger could show of the error of `work`. */
async function logOf(work) {
  const error = await (async () => work())().then(assert.fail, (thrown) => thrown);
  const log = inspect(error, { depth: Infinity, showHidden: true });
  assert.doesNotMatch(log, new RegExp(SECRET));
  return log;
}

test('encode names the class and the path of an instance, and shows no value', async () => {
  for (const codec of [undefined, types]) {
    const value = { token: SECRET, rows: [new Account()] };
    assert.match(await logOf(() => encode('k', value, codec)), /of Account at "\.rows\[0\]"/);
    assert.match(await logOf(() => encode('k', new Account(), codec)), /is an instance of Account/);
  }
});

test('encode shows no value, whatever it cannot write and whichever codec it has', async () => {
  const cyclic = { token: SECRET };
  cyclic.self = [cyclic, new Account()];
  const parts = [() => 1, Symbol(SECRET), Promise.resolve(SECRET), /hunter2/, new Error(SECRET)];
  for (const codec of [undefined, types, jsonCodec]) {
    for (const part of [...parts, cyclic]) {
      await logOf(() => encode('k', { token: SECRET, part }, codec));
    }
  }
  const forgetful = { encode: JSON.stringify, decode: JSON.parse };
  assert.match(await logOf(() => encode('k', SECRET, forgetful)), /returned a string/);
});

test('decode quotes nothing of a damaged value', async () => {
  const texts = [`[{"a":1},${SECRET}]`, `[["BigInt","${SECRET}"]]`, `[["URL","${SECRET}"]]`];
  for (const codec of [undefined, types]) {
    for (const text of texts) {
      const encoded = { bytes: new TextEncoder().encode(text), flags: 2 };
      assert.match(await logOf(() => decode('k', encoded, codec)), /not a valid value/);
    }
  }
});

test("the errors of an application's codec, types and getters stay the same objects", () => {
  const own = Object.assign(new SyntaxError('mine'), { value: SECRET, root: SECRET });
  const fail = () => {
    throw own;
  };
  const isOwn = ({ cause }) => (cause === own || cause.cause === own) && own.value === SECRET;
  const withGetter = Object.defineProperty({}, 'a', { get: fail, enumerable: true });
  const failing = new ValueTypes({ Money: { is: () => true, encode: fail, decode: fail } });
  assert.throws(() => encode('k', withGetter, undefined), isOwn);
  assert.throws(() => encode('k', 1, { encode: fail, decode: fail }), isOwn);
  assert.throws(() => decode('k', { bytes: Uint8Array.of(1), flags: 0 }, { decode: fail }), isOwn);
  assert.throws(() => encode('k', new Money(), failing), isOwn);
  assert.throws(() => decode('k', encode('k', new Money(), types), failing), isOwn);
});

test('persist and dump name the class of a value that they cannot save, and not its data', async () => {
  const logged = [];
  const cache = new TTLCache({
    persist: persistIn({ read: () => undefined, write: () => undefined }),
    logger: { error: (...parts) => logged.push(parts) },
  });
  await cache.set('account', { owner: new Account() });
  assert.match(await logOf(() => dump(cache)), /of Account at "\.owner"/);
  await cache.close();
  assert.match(await logOf(() => Promise.reject(logged)), /of Account at "\.owner"/);
});

test('a value in the wrong place is described by its type', async () => {
  const cache = new TTLCache();
  await logOf(() => cache.setMany([SECRET]));
  await logOf(() => cache.setMany(SECRET));
  await logOf(() => cache.getOrSetMany(['a'], () => [SECRET]));
  await logOf(() => loadSnapshot(cache, SECRET));
  await logOf(() => new TTLCache({ maxWeight: 9, weigh: (value) => value }).set('a', SECRET));
  await logOf(() => new TTLCache({ storage: bytes() }).set('a', Symbol(SECRET)));
  await logOf(() => new LRUCache({ maxSize: 9, sizeCalculation: (it) => it }).set('a', SECRET));
});

test('increment, and a method that gets a value for a function, show only its type', async () => {
  const cache = new TTLCache();
  await cache.set('a', SECRET);
  assert.match(await logOf(() => cache.increment('a')), /the value is a string/);
  assert.match(await logOf(() => cache.getOrSet('b', SECRET)), /the loader is a string/);
  assert.match(await logOf(() => cache.update('a', SECRET)), /the updater is a string/);
});

test("decode does not repeat what JSON.parse has quoted in an application's codec", () => {
  const codec = { decode: (text) => JSON.parse(new TextDecoder().decode(text)) };
  const encoded = { bytes: new TextEncoder().encode(SECRET), flags: 0 };
  assert.throws(
    () => decode('k', encoded, codec),
    ({ stack, cause }) => !stack.includes(SECRET) && cause instanceof SyntaxError,
  );
});

test('decode names a global that the runtime lacks, instead of blaming the value', async (t) => {
  const { Temporal } = globalThis;
  delete globalThis.Temporal;
  t.after(() => (globalThis.Temporal = Temporal));
  const text = `[["Temporal.PlainDate","${SECRET}"]]`;
  const encoded = { bytes: new TextEncoder().encode(text), flags: 2 };
  assert.match(await logOf(() => decode('k', encoded, undefined)), /Temporal is not defined/);
});
