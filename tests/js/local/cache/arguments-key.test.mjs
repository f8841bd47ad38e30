/** Default keys of `withCache`: equal arguments have the same key, and different ones never do. */
import assert from 'node:assert/strict';
import test from 'node:test';

import { load } from '../../../lib/package.mjs';
import { forSeeds } from '../../../lib/random.mjs';

const { TTLCache, withCache } = await load();

/** Argument lists that all differ from each other. */
const DIFFERENT = [
  [],
  [undefined],
  [undefined, undefined],
  [null],
  [null, null],
  [true],
  [false],
  [0],
  [-0],
  [1],
  [10],
  [1, 0],
  [-1],
  [1.5],
  [NaN],
  [Infinity],
  [-Infinity],
  [1e21],
  [1n],
  [10n],
  [0n],
  ['1'],
  [''],
  ['', ''],
  ['a'],
  ['ab'],
  ['a', 'b'],
  ['a,b'],
  ['"a"'],
  ['null'],
  ['undefined'],
  ['n1;'],
  ['s1:a'],
  ['a\ud800'],
  ['a\udc00'],
  [[]],
  [[[]]],
  [[], []],
  [[undefined]],
  [new Array(1)],
  [[null]],
  [[1, 2]],
  [[1], 2],
  [1, [2]],
  [['1', '2']],
  [{}],
  [{ a: 1 }],
  [{ a: '1' }],
  [{ a: undefined }],
  [{ b: 1 }],
  [{ a: 1, b: 2 }],
  [{ b: 2, a: 1 }],
  [new Set([{ a: 1, b: 2 }])],
  [new Set([{ b: 2, a: 1 }])],
  [{ a: { b: 2 } }],
  [{ a: [1] }],
  [{ '': 1 }],
  [JSON.parse('{"__proto__":1}')],
  [{ 0: 1 }],
  [[1]],
  [new Date(0)],
  [new Date(1)],
  [new Date(NaN)],
  [new URL('https://a.example/?q=1')],
  [new URL('https://a.example/?q=2')],
  ['https://a.example/?q=1'],
  [new Map()],
  [new Map([['a', 1]])],
  [new Map([[1, 'a']])],
  [
    new Map([
      ['a', 1],
      ['b', 2],
    ]),
  ],
  [new Set()],
  [new Set(['a'])],
  [new Set([['a', 1]])],
  [new Set(['a', 1])],
];

test('arguments that differ have keys that differ', async () => {
  const cache = new TTLCache();
  let runs = 0;
  const wrapped = withCache(cache, () => ++runs);
  for (const [at, args] of DIFFERENT.entries()) {
    assert.equal(await wrapped(...args), at + 1, `the call ${at}, ${String(args)}`);
  }
  for (const [at, args] of DIFFERENT.entries()) {
    assert.equal(await wrapped(...args), at + 1);
  }
  assert.equal(cache.size, DIFFERENT.length);
});

test('equal arguments have one key', async () => {
  let runs = 0;
  const wrapped = withCache(new TTLCache(), () => ++runs);
  for (const [one, other] of [
    [
      { a: 1, b: [2, { c: 3 }] },
      { a: 1, b: [2, { c: 3 }] },
    ],
    [Object.assign(Object.create(null), { a: 1 }), { a: 1 }],
    [Object.assign(Object.create(Object.create(null)), { a: 1 }), { a: 1 }],
    [new Date(5), new Date(5)],
    [new URL('https://a.example'), new URL('HTTPS://a.example:443/')],
    [new Map([['k', { a: 1 }]]), new Map([['k', { a: 1 }]])],
    [
      [1, [2, new Set([3])]],
      [1, [2, new Set([3])]],
    ],
    ['ab', ['a', 'b'].join('')],
  ]) {
    assert.equal(await wrapped(one), await wrapped(other));
  }
  const shared = { a: 1 };
  assert.equal(await wrapped([shared, shared]), await wrapped([{ a: 1 }, { a: 1 }]));
});

test('random arguments have equal keys if and only if they are equal', () =>
  forSeeds(4, async (random) => {
    const draw = (depth) => {
      const kind = random.below(depth === 0 ? 5 : 8);
      const list = () => Array.from({ length: random.below(3) }, () => draw(depth - 1));
      return [
        () => random.below(3),
        () => ['', 'a', 's1:a', '0', 'n0;'][random.below(5)],
        () => null,
        () => random.happens(0.5),
        () => undefined,
        list,
        () => Object.fromEntries(list().map((value, at) => ['ab'[at], value])),
        () => new Set(list()),
      ][kind]();
    };
    const cache = new TTLCache();
    const all = (...args) => ({ args });
    // A function that declares three parameters gets all three, even if they look like the
    // arguments that `map` passes.
    const wrapped = withCache(cache, Object.defineProperty(all, 'length', { value: 3 }));
    for (let at = 0; at < 800; at++) {
      const args = Array.from({ length: random.below(4) }, () => draw(2));
      const { args: known } = await wrapped(...args);
      assert.deepEqual(known, args);
    }
  }));

test('a list of numbers has the same key as its items would have in any other list', async () => {
  const cache = new TTLCache();
  const wrapped = withCache(cache, () => 1, { keyPrefix: '' });
  const withHole = Object.assign([1], { 2: 3 });
  for (const list of [[7], [1, 2.5, 1e21, Infinity], [1, -0], [1, '2'], withHole, []]) {
    await wrapped(list);
  }
  assert.deepEqual(
    [...cache.sync.keys()],
    [
      '[[n7;]]',
      '[[n1;n2.5;n1e+21;nInfinity;]]',
      '[[n1;n-0;]]',
      '[[n1;s1:2]]',
      '[[n1;_n3;]]',
      '[[]]',
    ],
  );
});

/** Returns a function that builds the same data each time, with the properties in a new order. */
function inAnyOrder(random, depth) {
  if (depth === 0) return () => 1;
  const inner = inAnyOrder(random, depth - 1);
  // A function keeps neither long names nor more than its first shapes.
  const names = ['a', 'b', 'c', 'd', 'e'.repeat(40)].filter(() => random.happens(0.5));
  const object = () => {
    const ranked = names.map((name) => [random.next(), name]).sort(([a], [b]) => a - b);
    return Object.fromEntries(ranked.map(([, name]) => [name, inner()]));
  };
  const deep = () => Array.from({ length: 15 }).reduce((item) => [item], object());
  return random.pick([object, object, object, () => [inner()], () => new Set([inner()]), deep]);
}

for (const options of [{}, { keyPrefix: 'rows' }]) {
  test(`invalidate removes the results of all orders, with ${JSON.stringify(options)}`, () =>
    forSeeds(4, async (random) => {
      const cache = new TTLCache();
      const wrap = () => withCache(cache, (data, id) => id, options);
      const wrapped = wrap();
      const invalidate = () => ('keyPrefix' in options ? wrap() : wrapped).invalidate;
      const all = Array.from({ length: 60 }, () => inAnyOrder(random, 1 + random.below(2)));
      for (const [id, data] of all.entries()) {
        for (let call = 0; call < 4; call++) await wrapped(data(), id);
      }
      for (const [id, data] of all.entries()) {
        assert.equal(await invalidate()(data(), id), true);
      }
      assert.deepEqual([...cache.sync.keys()], []);
    }));
}

class Point {
  x = 1;
}

const hide = (object, name = 'tenant') => Object.defineProperty(object, name, { value: 'acme' });

const loop = { inner: [] };
loop.inner.push(loop);

for (const [name, argument] of Object.entries({
  'a function': () => 1,
  'a symbol': Symbol('s'),
  'an instance of a class': new Point(),
  'a regular expression': /a/,
  'a typed array': new Uint8Array(1),
  'a signal': new AbortController().signal,
  headers: new Headers(),
  'a Promise': Promise.resolve(),
  'a cycle': loop,
  'a function inside': { deep: [{ call: () => 1 }] },
  'an object with a symbol for a name': { [Symbol('s')]: 1 },
  'an object with a non-enumerable property': hide({ a: 1 }),
  'an array with a property': Object.assign([1], { tenant: 'acme' }),
  'an array with a non-enumerable property': hide([1]),
  'an array with a symbol for a name': hide([1], Symbol('s')),
  'an instance of a subclass of Array': new (class Rows extends Array {})(),
  'a Map with a property': Object.assign(new Map(), { tenant: 'acme' }),
  'a Map with a non-enumerable property': hide(new Map()),
  'a Set with a symbol for a name': hide(new Set(), Symbol('s')),
  'a Date with a non-enumerable property': hide(new Date(0)),
  'a URL with a non-enumerable property': hide(new URL('https://a.example')),
  'an instance inside a Map': new Map([['a', new Point()]]),
})) {
  test(`withCache needs the option key if an argument is ${name}`, async () => {
    let runs = 0;
    const run = () => ++runs;
    const wrapped = withCache(new TTLCache(), run);
    const expected = {
      name: 'TypeError',
      code: 'ERR_CACHE_INVALID_ARGUMENT',
      message: /; pass the option 'key'$/,
    };
    await assert.rejects(wrapped(argument), expected);
    await assert.rejects(wrapped(1, [argument]), expected);
    await assert.rejects(wrapped.invalidate(argument), expected);
    assert.equal(runs, 0);
    assert.equal(await withCache(new TTLCache(), run, { key: () => 'k' })(argument), 1);
  });
}

test('default keys are unique to each call of withCache', async () => {
  const cache = new TTLCache();
  const make = (result) =>
    withCache(cache, function same() {
      return result;
    });
  const [one, other] = [make(1), make(2)];
  assert.deepEqual([await one('a'), await other('a')], [1, 2]);
  const [anonymous, another] = [withCache(cache, () => 1), withCache(cache, () => 2)];
  assert.deepEqual([await anonymous(), await another()], [1, 2]);
});

test('two wrapped functions never share a key, whatever their names and arguments', async () => {
  const cache = new TTLCache();
  const lists = [[], [null], [null, null], [0], [1], ['a'], ['#2'], [{}], [true]];
  const wraps = Array.from({ length: 120 }, (_, at) => {
    const { run } = { run: () => at };
    return withCache(cache, run);
  });
  for (const args of lists) {
    for (const [at, wrapped] of wraps.entries()) {
      assert.equal(await wrapped(...args), at, `wrap ${at} with ${JSON.stringify(args)}`);
    }
  }
});
