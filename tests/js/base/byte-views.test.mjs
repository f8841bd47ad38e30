/**
 * Binary input as a `Buffer`, typed array or `ArrayBuffer`: only the bytes of a view are copied,
 * never the rest of its buffer.
 */
import assert from 'node:assert/strict';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import test from 'node:test';

import { withCluster } from '../../lib/cluster/in-process.mjs';
import { load as loadPackage } from '../../lib/package.mjs';
import { loadSource } from '../../lib/source.mjs';
import { virtualTest } from '../../lib/time/virtual-time.mjs';
import { turn } from '../../lib/tools.mjs';
import { ENDLESS_TIMEOUT_MS } from '../../lib/wait.mjs';
import { ScheduledChannel } from '../lib/scheduled-channel.mjs';

const { TTLCache } = await loadPackage();
const { bytes: storage } = await loadPackage('tidecache/bytes');
const { joinBy } = await loadPackage('tidecache/channel');
const { UndiciStore } = await loadPackage('tidecache/http');
const { dump, file, load, persistIn } = await loadPackage('tidecache/persist');
const { unwrapValue } = await loadSource('cluster/engines/store.ts');

const SECRET = 'of another user';

/** Returns a view of `bytes` in the middle of a larger, padded buffer. */
function inside(bytes, buffer) {
  const all = new Uint8Array(buffer).fill(0x2a);
  all.set(bytes, 40);
  return all.subarray(40, 40 + bytes.length);
}

/** Functions that convert the same bytes to each form of binary input. */
const FORMS = {
  'a Buffer': (bytes) => Buffer.from(inside(bytes, bytes.length + 99).buffer, 40, bytes.length),
  'a view': (bytes) => inside(bytes, bytes.length + 99),
  'an ArrayBuffer': (bytes) => Uint8Array.from(bytes).buffer,
  'a shared view': (bytes) => inside(bytes, new SharedArrayBuffer(bytes.length + 99)),
};

/** Binary values, which are serialized as their raw bytes. */
const VALUES = {
  f32: Float32Array.of(0.5),
  i8: Int8Array.of(-1),
  f64: Float64Array.of(Math.PI, -0),
  view: new DataView(Uint8Array.of(9).buffer),
  buffer: Uint8Array.of(1, 2, 3).buffer,
  bytes: Uint8Array.of(4, 5),
  inside: { list: [Uint16Array.of(7)] },
};

/** Returns a cache that holds `VALUES`, with a secret string before and after them. */
async function filled() {
  const cache = new TTLCache();
  await cache.setMany({ secret: SECRET, ...VALUES, last: SECRET });
  return cache;
}

/** Asserts that a cache holds `VALUES`, and that no value's buffer has extra bytes. */
async function check(cache) {
  for (const [key, value] of Object.entries(VALUES)) {
    const found = await cache.get(key);
    assert.deepEqual(found, value, key);
    const buffer = ArrayBuffer.isView(found) ? found.buffer : value.buffer;
    assert.equal(buffer?.byteLength, value.buffer?.byteLength, `${key} holds what is others'`);
  }
  assert.equal(await cache.get('last'), SECRET);
}

for (const [name, as] of Object.entries(FORMS)) {
  test(`a snapshot loads from ${name}`, async () => {
    const cache = new TTLCache();
    await load(cache, as(await dump(await filled())));
    await check(cache);
  });

  test(`a persist store may return its data as ${name}`, async () => {
    const snapshot = await dump(await filled());
    const persist = persistIn({ read: async () => as(snapshot), write: async () => undefined });
    const cache = new TTLCache({ persist });
    await check(cache);
    await cache.close();
  });

  test(`warm: a new cache copies entries from messages that are ${name}`, async () => {
    const channel = new ScheduledChannel();
    const join = () => {
      const end = channel.join();
      const onMessage = (listener) => end.onMessage((message) => listener(as(message)));
      return { post: (message) => end.post(message), onMessage };
    };
    const old = new TTLCache({ channel: joinBy(join()) });
    await old.setMany({ ...VALUES, last: SECRET });
    const warm = { warm: true, warmTimeout: ENDLESS_TIMEOUT_MS };
    const cache = new TTLCache({ channel: joinBy(join(), warm) });
    const started = cache.start();
    await turn();
    channel.deliverAll();
    await started;
    await check(cache);
  });
}

test('shared memory is copied, since browsers cannot decode text from it', async () => {
  const { plainBytes } = await loadSource('base/bytes-io.ts');
  const shared = FORMS['a shared view'](Uint8Array.of(1, 2));
  const bytes = plainBytes(shared);
  assert.deepEqual([bytes, bytes.buffer.byteLength], [Uint8Array.of(1, 2), 2]);
  assert.ok(bytes.buffer instanceof ArrayBuffer);
});

test('opening a persist file does not grow it, and restores a Buffer as one', async (t) => {
  const folder = await mkdtemp(path.join(tmpdir(), 'tidecache-views-'));
  t.after(() => rm(folder, { recursive: true, force: true }));
  const name = path.join(folder, 'cache.bin');
  const sizes = new Set();
  for (let restart = 0; restart < 4; restart++) {
    const cache = new TTLCache({ persist: file(name) });
    if (restart === 0) await cache.setMany({ ...VALUES, last: SECRET, page: Buffer.from('moin') });
    await check(cache);
    const page = await cache.get('page');
    assert.deepEqual([String(page), page.buffer.byteLength > 4], ['moin', restart === 0]);
    await cache.set('visits', 1);
    await cache.close();
    sizes.add((await stat(name)).size);
  }
  assert.equal(sizes.size, 1);
});

test('bytes mode stores the bytes of a view without the rest of its buffer', async () => {
  const cache = new TTLCache({ storage: storage() });
  for (const length of [3, 10_000]) {
    const value = Uint8Array.from({ length }, (_, at) => at);
    for (const name of ['a Buffer', 'a view', 'a shared view']) {
      await cache.set(name, FORMS[name](value));
      const found = await cache.get(name);
      assert.deepEqual(found, value, name);
      assert.equal(found.buffer.byteLength, length, name);
    }
  }
});

test('clone copies only the bytes of a view, and keeps its class', async () => {
  const cache = new TTLCache({ clone: true });
  for (const value of [
    FORMS['a Buffer'](Buffer.from('moin')),
    new Float32Array(99).subarray(3, 5),
  ]) {
    await cache.set('k', value);
    const found = await cache.get('k');
    assert.deepEqual(found, value);
    assert.equal(found.buffer.byteLength, value.byteLength);
    value[0] = 7;
    assert.notDeepEqual(await cache.get('k'), value);
  }
});

test('clone copies typed arrays of every class, as plain ones', async () => {
  /** A subclass whose constructor accepts only two numbers. */
  class Point extends Float32Array {
    constructor(x, y) {
      if (y === undefined) throw new TypeError('a point has two numbers');
      super([x, y]);
    }
  }
  const cache = new TTLCache({ clone: true });
  await cache.set('k', new Point(1, 2));
  assert.deepEqual(await cache.get('k'), Float32Array.of(1, 2));
  await cache.set('k', Buffer.from('moin'));
  assert.equal(String(await cache.get('k')), 'moin');
});

virtualTest(
  'set copies the bytes during the call, also those that a codec returns',
  withCluster({}, async (cluster) => {
    const shared = Buffer.alloc(1);
    const encode = (value) => {
      shared[0] = value;
      return shared;
    };
    const codec = { encode, decode: (bytes) => [bytes[0], bytes.buffer.byteLength] };
    const [plain, own] = [cluster.client(), cluster.client({ codec })];
    const value = Float32Array.of(0.5);
    const calls = [plain.set('f32', value), own.set('one', 1), own.set('two', 2)];
    value[0] = 7;
    await Promise.all(calls);
    assert.deepEqual(await plain.get('f32'), Float32Array.of(0.5));
    assert.deepEqual(
      [await own.get('one'), await own.get('two')],
      [
        [1, 1],
        [2, 1],
      ],
    );
  }),
);

test("an engine's entry is decoded from a Buffer or a view of a larger buffer", async () => {
  const stored = Uint8Array.from({ length: 24 }, (_, at) => [0xff, 1, 22][at] ?? at);
  const { decode } = await loadSource('base/codec.ts');
  for (const name of ['a Buffer', 'a view', 'a shared view']) {
    const { value, flags } = unwrapValue(FORMS[name](stored), 'k', -1);
    const found = decode('k', { bytes: value, flags }, undefined);
    assert.deepEqual(found, new Float32Array(stored.slice(20).buffer), name);
  }
});

test('a truncated entry is reported as foreign, not as a newer format', () => {
  const message = /was written by another program/;
  assert.throws(() => unwrapValue(Uint8Array.of(0xff, 1, 0), 'k'), { message });
});

test('UndiciStore copies a chunk without the rest of its buffer', async () => {
  const store = new UndiciStore();
  const key = { origin: 'http://origin.test', method: 'GET', path: '/' };
  const head = { statusCode: 200, statusMessage: '', headers: {}, cachedAt: 0, staleAt: 1 };
  const stream = store.createWriteStream(key, { ...head, deleteAt: Infinity });
  const chunk = FORMS['a Buffer'](Buffer.from('body'));
  await new Promise((resolve) => stream.end(chunk, resolve));
  const [piece] = store.get(key).body;
  assert.deepEqual([String(piece), piece.buffer.byteLength], ['body', 4]);
});
