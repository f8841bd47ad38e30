/**
 * The rules that hold for both SQL engines.
 *
 * `newPlace(t)` resolves with an empty table: its `table`, `engine(options)`, `sql(text)`, which
 * resolves with rows, `setVersion(number)`, `fill(rows)`, and the parameters `child` of
 * sql-child.mjs. If statements can overtake each other, `inOrder` has options that prevent it.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

import { build } from 'esbuild';

import { DistributedCache } from '../../../pkg/cluster.js';
import { letTimePass, LONG_TIMEOUT_MS, until } from '../../lib/wait.mjs';
import { letSweepsFinish } from './limits.mjs';

export const LOAD = { whenUnavailable: 'load', logger: { error() {} } };

const fileOf = (name) => fileURLToPath(new URL(name, import.meta.url));

/** Returns a cache that is closed when the test ends. */
export function cacheOn(t, engine, options) {
  const cache = new DistributedCache({ engine, timeout: LONG_TIMEOUT_MS, ...options });
  t.after(() => cache.close());
  return cache;
}

/** Starts sql-child.mjs. `result` resolves with its last line when it has ended by itself. */
export function startChild(parameters, command = [process.execPath]) {
  const given = JSON.stringify({ timeout: LONG_TIMEOUT_MS, ...parameters });
  const child = spawn(command[0], [...command.slice(1), fileOf('sql-child.mjs'), given]);
  const printed = { stdout: '', stderr: '' };
  for (const name in printed) child[name].on('data', (text) => (printed[name] += text));
  const result = once(child, 'close').then(([code, signal]) => {
    assert.ok(!code, printed.stderr);
    return signal ?? JSON.parse(printed.stdout.trim().split('\n').at(-1));
  });
  return { child, result, isReady: () => printed.stdout !== '' || child.exitCode !== null };
}

/**
 * Resolves with the function that makes the driver of an engine, which the package does not export.
 */
export async function driverOf(name) {
  const entryPoints = [fileOf(`../../../src/ts/cluster/engines/${name}/engine.ts`)];
  const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false });
  const code = Buffer.from(outputFiles[0].contents).toString('base64');
  return (await import(`data:text/javascript;base64,${code}`))[`${name}Driver`];
}

const range = (count) => Array.from({ length: count }, (_, at) => at);

export const countRows = async ({ sql, table }) =>
  Number((await sql(`SELECT count(*) AS count FROM ${table}`))[0].count);

/** Declares the tests. */
export function testSqlRules(newPlace) {
  testBursts(newPlace);
  testOptions(newPlace);
  testFormat(newPlace);
  testSweeps(newPlace);

  test('a dozen processes create the table together, share loads and lose no update', async (t) => {
    const place = await newPlace(t);
    const children = range(12).map(() => startChild({ ...place.child, task: 'crowd' }));
    await until('all have started', () => children.every(({ isReady }) => isReady()));
    for (const { child } of children) child.stdin.end();
    const results = await Promise.all(children.map(({ result }) => result));
    const loads = results.reduce((sum, result) => sum + result.loads, 0);
    // A process that stands still for two seconds loses its lease.
    const hasStalled = results.some(({ longestMs }) => longestMs > 2000);
    assert.ok(loads === 3 || (loads > 3 && hasStalled), `${loads} loads of three keys`);
    assert.equal(await cacheOn(t, place.engine()).get('count'), 24);
  });

  test("delete is false for a load's guard row or an expired row, true for an entry", async (t) => {
    const place = await newPlace(t);
    const [cache, other] = [cacheOn(t, place.engine()), cacheOn(t, place.engine())];
    await cache.set('expired', 1);
    await place.sql(`UPDATE ${place.table} SET expires = 0`);
    assert.equal(await cache.delete('expired'), false);
    // This entry has the same length as a guard row.
    await cache.set('entry', new Uint8Array(20));
    assert.deepEqual([await cache.delete('entry'), await cache.delete('entry')], [true, false]);
    assert.equal(await other.getOrSet('loading', () => cache.delete('loading')), false);
    assert.equal(await cache.has('loading'), false);
  });

  test('keys and values are sent as SQL parameters', async (t) => {
    const place = await newPlace(t);
    const cache = cacheOn(t, place.engine());
    const texts = [`'; DROP TABLE ${place.table}; --`, '"}', '\\x00', '$1', '?', 'NULL', '%'];
    await cache.setMany(texts.map((text) => [text, text]));
    assert.deepEqual([...(await cache.getMany(texts)).values()], texts);
    assert.equal(await cache.deleteMany(texts), texts.length);
  });
}

function testOptions(newPlace) {
  test('table and maxSize are checked, and unknown options are errors', async (t) => {
    const { engine } = await newPlace(t);
    const tables = [
      '',
      '1a',
      'a b',
      'a"b',
      'a;b',
      'a\n',
      'a.b.c',
      '.a',
      'ü',
      'a'.repeat(51),
      1,
      null,
    ];
    const wrong = [
      ...tables.map((table) => ({ table })),
      ...[0, -1, 1.5, NaN, '10', null].map((maxSize) => ({ maxSize })),
      { tabel: 'a' },
    ];
    for (const options of wrong) {
      const message = new RegExp(Object.keys(options)[0]);
      assert.throws(() => engine(options), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
    }
  });

  test('caches in different tables share nothing, and a keyword is a valid name', async (t) => {
    const { engine } = await newPlace(t);
    const [one, two] = ['Order', 'x'.repeat(50)].map((table) => cacheOn(t, engine({ table })));
    await one.set('k', 1);
    assert.equal(await two.get('k'), undefined);
    await two.clear();
    assert.equal(await one.get('k'), 1);
  });
}

async function assertForeign(cache, message) {
  const calls = [
    () => cache.clear(),
    () => cache.connect(),
    () => cache.get('k'),
    () => cache.getOrSet('k', assert.fail),
    () => cache.set('k', 2),
    () => cache.delete('k'),
  ];
  for (const call of calls) await assert.rejects(call(), { code: 'ERR_CACHE_FORMAT', message });
}

function testFormat(newPlace) {
  const foreignTable = (table) => `CREATE TABLE ${table} AS
    SELECT 'k' AS key, 'v' AS version, 0 AS expires, 0 AS used, 'theirs' AS value`;

  test('a table of another program is an error, and is not changed', async (t) => {
    const { engine, sql, table } = await newPlace(t);
    await sql(foreignTable(table));
    await assertForeign(
      cacheOn(t, engine(), LOAD),
      /belongs to another program: pass another name/,
    );
    assert.equal((await sql(`SELECT value FROM ${table}`))[0].value, 'theirs');
  });

  test('the error for a table without its SQL comment says to drop a restored one', async (t) => {
    const { engine, sql, table } = await newPlace(t);
    await sql(foreignTable(table));
    const cache = cacheOn(t, engine());
    await assert.rejects(cache.get('k'), /left out comments, drop the restored table/);
    await sql(`DROP TABLE ${table}`);
    assert.equal(await cache.set('k', 1), true);
  });

  test('a table of a newer version is an error, and is not changed', async (t) => {
    const place = await newPlace(t);
    await cacheOn(t, place.engine()).set('k', 1);
    await place.setVersion(2);
    await assertForeign(cacheOn(t, place.engine(), LOAD), /version 2.*update tidecache/);
    await place.setVersion(1);
    assert.equal(await cacheOn(t, place.engine()).get('k'), 1);
  });

  test('a dropped table is created again, and clear spares one that has replaced it', async (t) => {
    letSweepsFinish(t);
    const place = await newPlace(t);
    const cache = cacheOn(t, place.engine());
    await cache.has('k');
    await place.sql(`DROP TABLE ${place.table}`);
    assert.deepEqual([await cache.getOrSet('k', () => 1), await cache.get('k')], [1, 1]);
    const idle = cacheOn(t, place.engine());
    await Promise.all([idle.has('k'), cache.close()]);
    await place.sql(`DROP TABLE ${place.table}`);
    await place.sql(foreignTable(place.table));
    await assertForeign(idle, /another program/);
    assert.equal(await countRows(place), 1);
  });
}

function testSweeps(newPlace) {
  test('writes remove expired rows, and no others', async (t) => {
    const place = await newPlace(t);
    const cache = cacheOn(t, place.engine());
    await cache.set('endless', 1, Infinity);
    await place.fill(1000);
    await cache.setMany(
      range(20).map((at) => [`brief${at}`, at]),
      1,
    );
    await letTimePass(2);
    await until('the brief rows are removed', async () => {
      await cache.set('hour', 1, '1h');
      return (await countRows(place)) <= 1002;
    });
    assert.equal(await countRows(place), 1002);
    await place.sql(`UPDATE ${place.table} SET expires = 0 WHERE version = 'filled'`);
    await until('the others are removed too', async () => {
      await cache.set('hour', 1, '1h');
      return (await countRows(place)) === 2;
    });
  });

  test('maxSize keeps the most recently used rows, including those of tag versions', async (t) => {
    letSweepsFinish(t);
    const place = await newPlace(t);
    // A sweep that falls 40 writes behind evicts rows that were read in the meantime.
    const cache = cacheOn(t, place.engine({ maxSize: 40, ...place.inOrder }));
    const entries = cache.namespace('n', { ttl: Infinity });
    await entries.set('hot', 'kept');
    for (const at of range(120)) {
      await entries.set(`k${at}`, at, at < 60 ? Infinity : '10m');
      assert.equal(await entries.get('hot'), 'kept');
    }
    await cache.close();
    const count = await countRows(place);
    assert.ok(count >= 40 && count <= 44, `${count} rows`);
    const found = await cacheOn(t, place.engine()).namespace('n').getMany(['k0', 'k100', 'k119']);
    assert.deepEqual([...found.values()], [undefined, 100, 119]);
  });

  test("maxSize keeps a namespace's version row if only short-lived caches use it", async (t) => {
    letSweepsFinish(t);
    const place = await newPlace(t);
    // No script checks the limit before its fifth write.
    t.mock.method(Math, 'random', () => 0.99);
    const script = async (work) => {
      const cache = cacheOn(t, place.engine({ maxSize: 100 }));
      const result = await work(cache);
      await cache.close();
      return result;
    };
    const others = (name, count) => range(count).map((at) => [`${name}${at}`, at]);
    await script((cache) => cache.namespace('n').set('old', 1));
    await script((cache) => cache.setMany(others('a', 90)));
    await script((cache) => cache.namespace('n').set('new', 2));
    await script((cache) => cache.setMany(others('b', 30)));
    const found = await script((cache) => cache.namespace('n').getMany(['old', 'new']));
    assert.deepEqual([...found.values()], [undefined, 2]);
  });

  test('maxSize holds after a burst, and for caches that each write one row', async (t) => {
    letSweepsFinish(t);
    const place = await newPlace(t);
    // Rows that two connections write in the same microsecond are kept or evicted together.
    const burst = cacheOn(t, place.engine({ maxSize: 10, ...place.inOrder }));
    await burst.setMany(range(150).map((at) => [`k${at}`, at]));
    await burst.close();
    assert.equal(await countRows(place), 10);
    for (const at of range(3)) {
      const cache = cacheOn(t, place.engine({ maxSize: 10 }));
      await cache.set(`script${at}`, at);
      await cache.close();
    }
    assert.equal(await countRows(place), 10);
  });
}

function testBursts(newPlace) {
  test('a hit overtakes a burst of writes, all of which are stored', async (t) => {
    const { engine, inOrder } = await newPlace(t);
    await cacheOn(t, engine()).set('hot', 1);
    // Use one connection. With several, all writes could finish while the read's is still opening.
    const cache = cacheOn(t, engine(inOrder));
    let stored = 0;
    const writes = range(300).map((at) => cache.set(`k${at}`, at).then(() => stored++));
    assert.equal(await cache.get('hot'), 1);
    assert.ok(stored < 250, `the hit came after ${stored} writes`);
    await Promise.all(writes);
    const found = await cache.getMany(range(300).map((at) => `k${at}`));
    assert.deepEqual([...found.values()], range(300));
  });
}
