/** The features that `customEngine` adds to a driver, and how it handles a faulty driver. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import '../../../lib/untracked.mjs';
import { CacheConnectionError, DistributedCache } from '../../../../pkg/cluster.js';
import { customEngine } from '../../../../pkg/engine.js';
import { TTLCache } from '../../../../pkg/index.js';
import { forSeeds, longer, Random } from '../../../lib/random.mjs';
import { elapse, inVirtualTime, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';
import { until } from '../../../lib/wait.mjs';
import { MemoryDriver } from '../../lib/memory-driver.mjs';

const LOAD = { whenUnavailable: 'load', logger: { error() {} } };
const hang = () => new Promise(() => {});
const cacheOn = (driver, options) =>
  new DistributedCache({ engine: customEngine(driver), ...options });

/** Returns a cache with its driver, and another cache on the same rows. */
function pair(options, mistake) {
  const rows = new Map();
  const driver = new MemoryDriver(rows, mistake);
  return { rows, driver, cache: cacheOn(driver, options), other: cacheOn(new MemoryDriver(rows)) };
}

/** Makes the next `set` reach the storage only after `ms`. */
function delayNextSet(driver, ms) {
  driver.before = (method) => {
    if (method !== 'set') return undefined;
    driver.before = () => {};
    return elapse(ms);
  };
}

/** Like `delayNextSet`, but the connection breaks immediately, so the answer never arrives. */
function loseNextSet(driver, ms) {
  driver.set = (...words) => {
    delete driver.set;
    // By then `driver.set` may have been replaced to disturb another write.
    void elapse(ms).then(() => MemoryDriver.prototype.set.apply(driver, words));
    throw new Error('connection reset');
  };
}

const CALLS = {
  get: (cache) => cache.get('k'),
  set: (cache) => cache.set('k', 1),
  delete: (cache) => cache.delete('k'),
  clear: (cache) => cache.clear(),
};

virtualTest('customEngine checks its driver', async () => {
  const methods = { get: hang, set: hang, delete: hang, clear: hang };
  const wrong = [
    [undefined, /without the method get/],
    [Promise.resolve(methods), /is a Promise/],
    [{ ...methods, clear: undefined }, /without the method clear/],
    [{ ...methods, close: true }, /close is not a function/],
    [{ ...methods, name: '' }, /name is ""/],
    [{ ...methods, maxValueBytes: 1023 }, /at least 1024/],
    [{ ...methods, maxValueBytes: '2048' }, /maxValueBytes is "2048"/],
  ];
  for (const [driver, message] of wrong) {
    assert.throws(() => customEngine(driver), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
  }
  const small = cacheOn({ ...methods, maxValueBytes: 1024 });
  await assert.rejects(small.set('k', 'x'.repeat(1024)), { code: 'ERR_CACHE_TOO_LARGE' });
  const large = customEngine({ ...methods, maxValueBytes: Infinity });
  assert.equal(large.capabilities.maxValueBytes, 2 ** 20);
});

virtualTest('a hit is one call of the driver, even with tags, and a miss is three', async () => {
  const { driver, cache } = pair();
  const methodsOf = async (call) => {
    driver.calls = [];
    await call();
    return driver.calls.map((text) => text.split(' ')[0]);
  };
  const plain = () => cache.getOrSet('k', () => 1);
  assert.deepEqual(await methodsOf(plain), ['get', 'set', 'set']);
  assert.deepEqual(await methodsOf(plain), ['get']);
  const tagged = () => cache.namespace('n').getOrSet('k', () => 1, { tags: ['a', 'b'] });
  await tagged();
  assert.deepEqual(await methodsOf(tagged), ['get']);
  const many = () => Promise.all(Array.from({ length: 250 }, (_, at) => cache.get(`k${at}`)));
  assert.deepEqual(await methodsOf(many), ['get', 'get', 'get']);
});

virtualTest(
  'the guard row has the stored format, and its lease follows its own bytes',
  async () => {
    const { rows, cache } = pair();
    let guard;
    await cache.getOrSet('k', () => (guard = Buffer.from(rows.get('k').value)).length);
    assert.match(guard.toString('hex'), /^ff010001([\da-f]{32})\1[\da-f]{8}$/);
    assert.equal(guard.readUInt32BE(36), 3_600_000 - 2000);
    // The guard of a crashed client whose lease has 5 of its 65 seconds left.
    const value = Buffer.from(`ff010001${'aa'.repeat(16)}${'bb'.repeat(16)}0000ea60`, 'hex');
    rows.set('old', { value, version: 'v', end: Date.now() + 65_000 });
    assert.equal(await cache.has('old'), false);
    const waitedMs = await timeOf(() => cache.getOrSet('old', () => 1));
    assert.equal(Math.floor(waitedMs / 1000), 5);
    assert.equal(await cache.get('old'), 1);
  },
);

virtualTest('a driver that throws or hangs gives ERR_CACHE_CONNECTION', async () => {
  const throwing = (thrown) => () => {
    throw thrown;
  };
  const faults = [
    [() => Promise.reject(new Error('broken')), /'custom' failed: broken/],
    [throwing(Object.assign(new Error('odd'), { code: 'ERR_CACHE_CLOSED' })), /failed: odd/],
    [throwing(undefined), /the driver threw undefined/],
    [hang, /did not answer within/],
  ];
  for (const [fault, message] of faults) {
    for (const [method, call] of Object.entries(CALLS)) {
      // A `clear` that fails alone is no outage.
      const methods = { [method]: fault, ...(method === 'clear' && { delete: fault }) };
      const cache = cacheOn(Object.assign(new MemoryDriver(), methods));
      await assert.rejects(call(cache), { code: 'ERR_CACHE_CONNECTION', message });
    }
    const cache = cacheOn(Object.assign(new MemoryDriver(), { get: fault }));
    await assert.rejects(cache.connect(), { name: 'CacheConnectionError', message });
    assert.equal(cache.nodes[0].state, 'down');
    await cache.close();
  }
});

virtualTest("an answer of the wrong shape gives ERR_CACHE_DRIVER, even with 'load'", async () => {
  const row = { value: new Uint8Array(30), version: 'v', ttl: 1000 };
  const fields = [
    ...[{ value: 'secret' }, { value: new ArrayBuffer(30) }, { value: new Uint8Array(0) }],
    ...[{ version: 1 }, { version: '' }, { ttl: undefined }, { ttl: NaN }, { ttl: '1000' }],
  ];
  const answers = {
    get: [
      ...[undefined, null, row, [], [row, row], [null], ['secret'], new Map()],
      ...fields.map((field) => [{ ...row, ...field }]),
    ],
    set: [undefined, null, true, 1, '', {}],
    delete: [undefined, 1, {}],
  };
  const isTyped = (error) => error.code === 'ERR_CACHE_DRIVER' && !/secret/.test(error.message);
  for (const [method, all] of Object.entries(answers)) {
    for (const answer of all) {
      const driver = Object.assign(new MemoryDriver(), { [method]: async () => answer });
      const cache = cacheOn(driver, LOAD);
      await assert.rejects(CALLS[method](cache), isTyped);
      if (method !== 'delete') await assert.rejects(cache.getOrSet('k', assert.fail), isTyped);
    }
  }
});

virtualTest('a row whose ttl is not positive is absent', async () => {
  const { driver, cache } = pair();
  await cache.set('k', 1);
  const [row] = await driver.get(['k']);
  const values = [];
  for (const ttl of [0.5, 0, -1]) {
    driver.get = async () => [{ ...row, ttl }];
    values.push(await cache.get('k'));
  }
  assert.deepEqual(values, [1, undefined, undefined]);
});

virtualTest("'load' hides an outage, but not a refused login or foreign data", async () => {
  const { driver, cache } = pair(LOAD);
  const fail = (code) => {
    driver.before = () => Promise.reject(Object.assign(new Error('no'), { code }));
  };
  fail('ERR_CACHE_AUTH');
  for (const call of [...Object.values(CALLS), () => cache.getOrSet('k', assert.fail)]) {
    await assert.rejects(call(cache), CacheConnectionError);
  }
  await assert.rejects(cache.connect(), /'custom' refuses the login: no/);
  fail('ERR_CACHE_FORMAT');
  await assert.rejects(cache.getOrSet('k', assert.fail), { code: 'ERR_CACHE_FORMAT' });
  assert.equal(cache.getStats().debts, 0);
  fail('ECONNREFUSED');
  assert.equal(await cache.getOrSet('k', () => 1), 1);
});

virtualTest("'load' as the option of one load does not hide a refused login either", async () => {
  const { driver, cache } = pair({ logger: { error() {} } });
  const options = { whenUnavailable: 'load' };
  const fail = (code) => {
    driver.before = () => Promise.reject(Object.assign(new Error('no'), { code }));
  };
  fail('ERR_CACHE_AUTH');
  for (const call of [
    () => cache.getOrSet('k', () => 1, options),
    () => cache.getOrSetMany(['k'], () => ({ k: 1 }), options),
  ]) {
    await assert.rejects(call, /refuses the login/);
  }
  fail('ECONNREFUSED');
  assert.equal(await cache.getOrSet('k', () => 1, options), 1);
});

virtualTest('a pending delete is sent immediately, and again after a late write', async () => {
  const { driver, cache, other } = pair(LOAD);
  await other.set('k', 'old');
  loseNextSet(driver, 900);
  assert.equal(await cache.set('k', 'late'), false);
  await elapse(500);
  assert.deepEqual([await other.get('k'), cache.getStats().debts], [undefined, 1]);
  await cache.close();
  await elapse(10_000);
  assert.equal(await other.get('k'), undefined);
});

for (const [name, change, left] of [
  ['delete', CALLS.delete, undefined],
  ['clear', CALLS.clear, undefined],
  ['set', CALLS.set, 1],
]) {
  virtualTest(`a failed write that arrives late does not undo a later ${name}`, async () => {
    for (const how of [{}, { ifAbsent: true }]) {
      const { driver, cache, other } = pair({ timeout: '1m' });
      loseNextSet(driver, 1900);
      await assert.rejects(cache.set('k', 'late', how), CacheConnectionError);
      assert.equal(Math.round((await timeOf(() => change(cache))) / 1000), 3);
      await elapse(10_000);
      assert.equal(await other.get('k'), left);
    }
  });
}

virtualTest('a delete waits for a failed set only while that may still apply', async () => {
  const { driver, cache } = pair();
  delayNextSet(driver, 1200);
  await assert.rejects(cache.set('k', 1), /did not answer/);
  assert.equal(Math.round((await timeOf(() => cache.delete('k'))) / 100), 2);
  driver.before = () => Promise.reject(Object.assign(new Error('full'), { written: false }));
  await assert.rejects(cache.set('k', 1), /full/);
  driver.before = () => {};
  assert.equal(await timeOf(() => cache.delete('k')), 0);
});

virtualTest('a write that reports success long after its deadline is removed', async () => {
  const { driver, cache, other } = pair(LOAD, 'ignores deadlines');
  delayNextSet(driver, 20_000);
  await cache.set('k', 'late');
  await elapse(30_000);
  assert.equal(await other.get('k'), undefined);
});

virtualTest('a write that misses its deadline is sent again while its call has time', async () => {
  for (const rejects of [false, true]) {
    for (const how of [{}, { ifAbsent: true }]) {
      const { driver, cache } = pair({ timeout: '1m' });
      driver.before = async (method, _key, write) => {
        await elapse(method === 'set' ? 5000 : 0);
        if (rejects && Date.now() >= write?.deadline) {
          throw Object.assign(new Error('late'), { written: false });
        }
      };
      assert.deepEqual([await cache.set('k', 1, how), await cache.get('k')], [true, 1]);
    }
  }
});

virtualTest('a storage whose clock is ahead gives an error that names the clock', async () => {
  const { driver, cache, other } = pair();
  await other.set('held', 1);
  driver.set = async () => undefined;
  const calls = [
    () => cache.set('k', 1),
    () => cache.set('k', 1, { ifAbsent: true }),
    () => cache.getOrSet('k', () => 1),
    () => cache.touch('held'),
  ];
  for (const call of calls) {
    await assert.rejects(call(), { code: 'ERR_CACHE_DRIVER', message: /clock is not ahead/ });
  }
});

virtualTest('calls keep their order, however long each one travels', async () => {
  await forSeeds(20, async (random) => {
    const { driver, cache } = pair({ timeout: '1m' });
    driver.before = () => elapse(random.below(30));
    const model = new TTLCache();
    const steps = [
      (on, key) => on.get(key),
      (on, key, value) => on.set(key, value),
      (on, key, value) => on.set(key, value),
      (on, key) => on.delete(key),
      (on) => on.clear(),
    ];
    const answers = { actual: [], expected: [] };
    for (let at = 0; at < 25; at++) {
      const step = random.pick(steps);
      const key = random.pick(['a', 'b']);
      answers.actual.push(step(cache, key, at));
      answers.expected.push(await step(model, key, at));
      await elapse(1);
    }
    assert.deepEqual(await Promise.all(answers.actual), answers.expected);
    await model.close();
  });
});

/** Changes keys while writes fail or stall. Resolves with the keys that are outdated at the end. */
async function outdatedAfterFaults(random, mistake) {
  const { driver, cache, other } = pair(LOAD, mistake);
  const latest = new Map();
  for (let at = 0; at < 12; at++) {
    const key = random.pick(['a', 'b', 'c']);
    const isSet = random.happens(0.6);
    if (isSet && random.happens(0.5)) {
      random.pick([delayNextSet, loseNextSet])(driver, random.below(6000));
    }
    latest.set(key, isSet ? at : undefined);
    await (isSet ? cache.set(key, at) : cache.delete(key));
    await elapse(random.below(600));
  }
  await until('no delete is pending', () => cache.getStats().debts === 0);
  await elapse(10_000);
  const found = await other.getMany([...latest.keys()]);
  return [...found].filter(([key, value]) => value !== undefined && value !== latest.get(key));
}

test('no late write leaves an outdated value, unless set ignores its deadline', async () => {
  // Together the seeds take more virtual time than one test may.
  const outdated = (random, mistake) => inVirtualTime(() => outdatedAfterFaults(random, mistake));
  await forSeeds(longer(10, 300), async (random) => {
    assert.deepEqual(await outdated(random), []);
  });
  let seed = 1;
  while ((await outdated(new Random(seed), 'ignores deadlines')).length === 0) {
    assert.ok(++seed < 30, 'the model does not notice the known fault');
  }
});

virtualTest('close releases running loads, then closes the driver once', async () => {
  const { driver, cache, other } = pair();
  const loading = assert.rejects(cache.getOrSet('k', hang), { code: 'ERR_CACHE_CLOSED' });
  await elapse(10);
  await Promise.all([cache.close(), cache.close(), loading]);
  assert.equal(await timeOf(() => other.getOrSet('k', () => 1)), 0);
  await elapse(10_000);
  assert.deepEqual([driver.closes, driver.calls.at(-1)], [1, 'close']);
  await cacheOn(Object.assign(new MemoryDriver(), { close: hang })).close();
  await cacheOn(Object.assign(new MemoryDriver(), { close: undefined })).close();
});

virtualTest('with maxLoadTime a load of over a minute runs once, and is stored', async () => {
  const rows = new Map();
  const caches = [0, 1].map(() => cacheOn(new MemoryDriver(rows), { maxLoadTime: '30m' }));
  let loads = 0;
  const load = () => elapse(longer(70_000, 29 * 60_000)).then(() => ++loads);
  assert.deepEqual(await Promise.all(caches.map((cache) => cache.getOrSet('k', load))), [1, 1]);
});

for (const whenUnavailable of ['fail', 'load']) {
  virtualTest(`a clear that always throws blocks no other call: ${whenUnavailable}`, async () => {
    const { cache, driver } = pair({ ...LOAD, whenUnavailable });
    driver.clear = () => Promise.reject(new Error('not implemented'));
    await cache.set('k', 1);
    await assert.rejects(cache.clear(), { code: 'ERR_CACHE_UNSUPPORTED', message: /implemented/ });
    assert.deepEqual([await cache.set('k', 2), await cache.get('k')], [true, 2]);
    await cache.close();
  });

  virtualTest(`a clear is retried while deletes fail too: ${whenUnavailable}`, async () => {
    const { cache, other, driver } = pair({ ...LOAD, whenUnavailable });
    await cache.set('k', 1);
    driver.before = (method) => method !== 'get' && Promise.reject(new Error('read-only'));
    const code = await cache.clear().catch((error) => error.code);
    assert.equal(code, whenUnavailable === 'fail' ? 'ERR_CACHE_CONNECTION' : undefined);
    assert.deepEqual([await cache.get('k'), await other.get('k')], [undefined, 1]);
    driver.before = () => {};
    await elapse(1000);
    assert.equal(await other.get('k'), undefined);
    await cache.close();
  });
}

virtualTest("with 'load', a pending clear that fails alone serves nothing older", async () => {
  const { cache, driver } = pair(LOAD);
  await cache.set('k', 'old');
  driver.before = () => Promise.reject(new Error('down'));
  await cache.clear();
  driver.before = (method) => method === 'clear' && Promise.reject(new Error('locked'));
  await elapse(1000);
  assert.equal(await cache.getOrSet('k', () => 'new'), 'new');
  assert.equal(await cache.set('l', 1), false);
  driver.before = () => {};
  await cache.close();
});
