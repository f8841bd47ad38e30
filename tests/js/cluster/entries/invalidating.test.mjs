/** `invalidating` on a `DistributedCache`, with an engine that has no scripts. */
import assert from 'node:assert/strict';

import {
  beginWrite,
  isCacheable,
  slowLoader,
  testWriteRules,
} from '../../../lib/caches/write-rules.mjs';
import { MapRows } from '../../../lib/cluster/map-rows.mjs';
import { test as onNodes, untilPaid } from '../../../lib/cluster/outages.mjs';
import { load, loadFresh } from '../../../lib/package.mjs';
import { elapse, timeOf, virtualTest } from '../../../lib/time/virtual-time.mjs';

const { TTLCache } = await load();
const { DistributedCache } = await load('tidecache/cluster');
const { customEngine } = await loadFresh('engine.js');

const KEY = { keys: ['k'] };
const TAGGED = { tags: ['t'] };
const HOLD_MS = 10_000;

testWriteRules(
  (options) => new DistributedCache({ engine: customEngine(new MapRows().driver()), ...options }),
);

/**
 * Declares a test. `open(options)` returns a client of one engine. While its `refuses` matches the
 * name of a driver's method, that call fails. `errors` has the messages of its `error` events.
 */
function test(name, work) {
  virtualTest(`invalidating ${name}`, async () => {
    const rows = new MapRows();
    const opened = [];
    const open = (options) => {
      const client = { refuses: undefined, errors: [] };
      const driver = rows.driver(async (method) => {
        if (client.refuses?.test(method)) throw new Error('the storage is down');
        await client.travel?.(method);
      });
      const logger = { error: () => undefined };
      client.cache = new DistributedCache({ engine: customEngine(driver), logger, ...options });
      client.cache.on('error', ({ error }) => client.errors.push(error.message));
      opened.push(client.cache);
      return client;
    };
    await work({ open, rows, writer: open(), reader: open().cache });
    await Promise.all(opened.map((cache) => cache.close()));
  });
}

test('holds for all clients while it runs, and for ten seconds after a death', async (world) => {
  const { writer, reader } = world;
  await beginWrite(writer.cache, { ...KEY, ...TAGGED });
  await elapse(60_001);
  writer.refuses = /./;
  await elapse(HOLD_MS - 10);
  assert.ok(!(await isCacheable(reader, 'k')));
  assert.ok(!(await isCacheable(reader, 'tagged', TAGGED)));
  await elapse(10);
  assert.ok(await isCacheable(reader, 'k', TAGGED));
});

test("stores no load that adds its tag, and outlasts a dead writer's hold", async (world) => {
  const { writer, reader } = world;
  const addTag = (value) => (context) => (context.setOptions(TAGGED), value);
  // A client's first load with added tags is never stored.
  await reader.getOrSet('first', addTag('row'));
  await beginWrite(writer.cache, TAGGED);
  await reader.getOrSet('k', async (context) => {
    writer.refuses = /./;
    await elapse(HOLD_MS + 1000);
    return addTag('old')(context);
  });
  assert.equal(await reader.getOrSet('k', addTag('new')), 'new');
  assert.equal(await reader.get('k'), 'new');
});

test('lets other clients share their loads, but none from before a call', async (world) => {
  const { writer, reader } = world;
  for (const changes of [KEY, TAGGED]) {
    const row = { value: 'old' };
    const read = () => reader.getOrSet('k', slowLoader(row), changes.tags && TAGGED);
    await writer.cache.invalidating(changes, async () => {
      const before = read();
      await elapse(5);
      row.value = 'new';
      assert.deepEqual(await Promise.all([before, read(), read()]), ['old', 'new', 'new']);
    });
    assert.equal(row.loads, 2);
  }
});

test('makes no call time out behind a load that began too early for it', async (world) => {
  const { writer, reader } = world;
  const READS = {
    one: (loader, options) => reader.getOrSet('k', loader, options),
    async many(loader, options) {
      const loadAll = (keys) => loader().then((row) => new Map(keys.map((key) => [key, row])));
      return (await reader.getOrSetMany(['k', crypto.randomUUID()], loadAll, options)).get('k');
    },
  };
  for (const [name, read] of Object.entries(READS)) {
    for (const changes of [KEY, TAGGED]) {
      let loads = 0;
      const loader = () => {
        const startedAt = performance.now();
        loads++;
        return elapse(700).then(() => startedAt);
      };
      const call = async (afterMs) => {
        await elapse(afterMs);
        const calledAt = performance.now();
        assert.ok((await read(loader, { timeout: 1000, tags: changes.tags })) >= calledAt);
      };
      const times = Array.from({ length: 100 }, (_, at) => 10 * at);
      await writer.cache.invalidating(changes, () => Promise.all(times.map(call)));
      assert.ok(name === 'many' || loads <= 11, `${loads} loads`);
    }
  }
});

test('makes no call time out behind a load that will add a held tag', async (world) => {
  const { open, writer, reader } = world;
  const caches = [writer.cache, reader, open().cache];
  const loader = async ({ setOptions }) => {
    const startedAt = performance.now();
    await elapse(700);
    setOptions(TAGGED);
    return startedAt;
  };
  await reader.getOrSet('k', loader);
  const call = async (at) => {
    await elapse(10 * at);
    const calledAt = performance.now();
    assert.ok((await caches[at % 3].getOrSet('k', loader, { timeout: 1000 })) >= calledAt);
  };
  const calls = () => Promise.all(Array.from({ length: 100 }, (_, at) => call(at)));
  await writer.cache.invalidating(TAGGED, calls);
  assert.equal(await reader.getOrSet('k', loader), await reader.get('k'));
});

test("is not ended by another client's fresh, expire, touch or ifAbsent", async (world) => {
  const { writer, reader } = world;
  await writer.cache.invalidating(KEY, async () => {
    assert.equal(await reader.getOrSet('k', () => 'old', { fresh: true }), 'old');
    assert.equal(await reader.expire('k'), false);
    assert.equal(await reader.touch('k', '1h'), false);
    assert.equal(await reader.set('k', 'old', { ifAbsent: true }), false);
    assert.ok(!(await isCacheable(reader, 'k')));
    assert.equal(await reader.getEntry('k', { allowStale: true }), undefined);
  });
});

test("is not ended, for other clients, by the writer's own removals", async (world) => {
  const { writer, reader } = world;
  await writer.cache.invalidating({ ...KEY, ...TAGGED }, async () => {
    await Promise.all([writer.cache.delete('k'), writer.cache.invalidateTags('t')]);
    assert.ok(!(await isCacheable(reader, 'k')));
    assert.ok(!(await isCacheable(reader, 'tagged', TAGGED)));
  });
});

test('is not ended by two writes of another client that end together', async (world) => {
  const { writer, reader, open } = world;
  await beginWrite(open().cache, KEY);
  // Only some keys are sent at a time, so each write reaches the shared key at another moment.
  const { promise: committed, resolve: commit } = Promise.withResolvers();
  const writes = [70, 300].map((count) => {
    const keys = Array.from({ length: count }, (_, at) => `${at} of ${count}`);
    return writer.cache.invalidating({ keys: [...keys, 'k'] }, () => committed);
  });
  await elapse(100);
  commit();
  await Promise.all(writes);
  assert.ok(!(await isCacheable(reader, 'k')));
});

test("erases another client's set at its next renewal, and at its end", async (world) => {
  const { writer, reader } = world;
  await writer.cache.invalidating(KEY, async () => {
    await reader.set('k', 'old');
    await elapse(2501);
    assert.ok(!(await isCacheable(reader, 'k')));
    await reader.set('k', 'old');
  });
  assert.ok(await isCacheable(reader, 'k'));
});

test("rejects in an outage with 'fail', runs no write, and leaves no hold", async (world) => {
  const { writer, reader } = world;
  writer.refuses = /./;
  const writing = writer.cache.invalidating({ ...KEY, replicaLag: '1h' }, assert.fail);
  await assert.rejects(writing, { code: 'ERR_CACHE_CONNECTION' });
  writer.refuses = undefined;
  await untilPaid(writer.cache);
  assert.ok(await isCacheable(reader, 'k'));
  assert.equal(await writer.cache.set('k', 'new'), true);
});

test("runs in an outage with 'load', and holds when the backend is back", async (world) => {
  const { open, reader } = world;
  const writer = open({ whenUnavailable: 'load' });
  await reader.set('k', 'old');
  writer.refuses = /./;
  await writer.cache.invalidating(KEY, async () => {
    assert.equal(await writer.cache.getOrSet('k', () => 'uncommitted'), 'uncommitted');
    writer.refuses = undefined;
    await untilPaid(writer.cache);
    assert.equal(await reader.getOrSet('k', () => 'row'), 'row');
    assert.equal(await reader.has('k'), false);
  });
  assert.ok(await isCacheable(reader, 'k'));
});

test("reports and retries a failed end, which leaves the others' holds", async (world) => {
  const { open, writer, reader } = world;
  const endOther = await beginWrite(open().cache, { ...KEY, ...TAGGED });
  const write = () => ((writer.refuses = /./), 'committed');
  const changes = { keys: ['k', 'alone'], ...TAGGED };
  assert.equal(await writer.cache.invalidating(changes, write), 'committed');
  assert.match(writer.errors[0], /queued for retry/);
  writer.refuses = undefined;
  await untilPaid(writer.cache);
  assert.ok(await isCacheable(reader, 'alone'));
  assert.ok(!(await isCacheable(reader, 'k')));
  assert.ok(!(await isCacheable(reader, 'tagged', TAGGED)));
  await endOther();
  assert.ok(await isCacheable(reader, 'k', TAGGED));
});

test('removes the old row from an engine that is full', async ({ open, reader }) => {
  const writer = open({ whenUnavailable: 'load' });
  await reader.set('k', 'old');
  writer.refuses = /set/;
  await writer.cache.invalidating(KEY, async () => assert.equal(await reader.has('k'), false));
  await untilPaid(writer.cache);
});

test('writes blindly if it keeps losing, and that hold ends by itself', async (world) => {
  const { writer, reader } = world;
  let losses = 8;
  writer.travel = (method) => method === 'set' && losses-- > 0 && reader.set('k', 'old');
  await writer.cache.invalidating(KEY, () => undefined);
  assert.ok(!(await isCacheable(reader, 'k')));
  await elapse(HOLD_MS);
  assert.ok(await isCacheable(reader, 'k'));
});

test('lets close wait for a running write, which may still name keys', async (world) => {
  const { writer, reader } = world;
  await reader.set('late', 'old');
  const writing = writer.cache.invalidating(KEY, (write) =>
    elapse(1000).then(() => write.delete('late')),
  );
  assert.equal(await timeOf(() => writer.cache.close()), 1000);
  await writing;
  assert.ok((await isCacheable(reader, 'k')) && (await isCacheable(reader, 'late')));
  assert.deepEqual(writer.errors, []);
});

test('reports a write that outlasts close, whose hold then expires', async (world) => {
  const { writer, reader } = world;
  const { cache, errors } = writer;
  const end = await beginWrite(cache, KEY);
  await cache.close();
  await end();
  assert.match(errors.join(), /the removal after a write has failed/);
  assert.ok(!(await isCacheable(reader, 'k')));
  await elapse(HOLD_MS);
  assert.ok(await isCacheable(reader, 'k'));
});

test('stores a hold as stored-formats.md says', async ({ rows, writer }) => {
  const stored = async () => Buffer.from((await rows.driver().get(['k']))[0].value);
  const head = `ff0100${'00'.repeat(32)}000100012a${'00'.repeat(8)}`;
  const hold = await writer.cache.invalidating(KEY, stored);
  assert.deepEqual([hold[2], hold.toString('hex', 20, 68)], [64, head]);
  assert.match(hold.toString('utf8', 68), /^\[\["[\da-f]{16}",10000\]\]$/);
  assert.equal((await stored()).toString('hex', 20), head);
});

test('lets the longest load replace a hold that has ended', async ({ open }) => {
  const { cache } = open({ maxLoadTime: '10m' });
  await cache.invalidating(KEY, () => undefined);
  await cache.getOrSet('k', () => elapse(150_000).then(() => 'row'));
  assert.equal(await cache.get('k'), 'row');
});

test('has readers replace a hold that was extended like a marker', async (world) => {
  const { rows, writer, reader } = world;
  const driver = rows.driver();
  const marker = '\u{ffff}tidecache:tt';
  await beginWrite(writer.cache, TAGGED);
  writer.refuses = /./;
  const [{ value }] = await driver.get([marker]);
  // The third byte has the flags, which the JavaScript client of 0.13.0 drops.
  await driver.set(marker, value.with(2, 0), { ttl: 3_600_000 });
  await elapse(HOLD_MS - 10);
  assert.ok(!(await isCacheable(reader, 'k', TAGGED)));
  await elapse(20);
  assert.ok(await isCacheable(reader, 'k', TAGGED));
});

onNodes('invalidating: no near copy is served for a tag that is held', async ({ open, other }) => {
  const { cache } = await open({ near: new TTLCache(), consistency: 'one' });
  const row = { value: 'old' };
  const read = () => cache.getOrSet('k', slowLoader(row, ['t']));
  // A client's first load with added tags leaves an entry with a void token.
  await read();
  await other.invalidating(TAGGED, async () => {
    await read();
    row.value = 'new';
    assert.equal(await cache.get('k'), undefined);
    assert.equal(await read(), 'new');
  });
});

onNodes(
  'invalidating: on nodes, a key is cached again ten seconds after its write',
  async ({ open, other }) => {
    const { cache } = await open();
    await other.invalidating(KEY, () => undefined);
    await elapse(HOLD_MS - 100);
    assert.ok(!(await isCacheable(cache, 'k')));
    await elapse(2000);
    assert.ok(await isCacheable(cache, 'k'));
  },
);
