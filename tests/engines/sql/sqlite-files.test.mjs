/** `sqliteEngine` on real files. */
import assert from 'node:assert/strict';
import fs, { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { DatabaseSync, StatementSync } from 'node:sqlite';
import { describe, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

import { checkDriver } from '../../../pkg/engine.js';
import { keyvStore } from '../../../pkg/keyv.js';
import { sqliteEngine } from '../../../pkg/sqlite.js';
import { unstorageDriver } from '../../../pkg/unstorage.js';
import { BUN, DENO } from '../../lib/projects/runtimes.mjs';
import { requireApp } from '../../lib/servers/postgres.mjs';
import { connectTo, newFile, OPENERS } from '../../lib/servers/sqlite.mjs';
import { until } from '../../lib/wait.mjs';
import { letSweepsFinish } from '../lib/limits.mjs';
import { cacheOn, countRows, driverOf, LOAD, startChild, testSqlRules } from '../lib/sql-rules.mjs';

function newPlace(t) {
  const file = newFile();
  const table = 'tidecache';
  const sql = async (text) => {
    const database = new DatabaseSync(file);
    try {
      return database.prepare(text).all();
    } finally {
      database.close();
    }
  };
  const setVersion = (version) => {
    const database = connectTo(t, file);
    database.enableDefensive(false);
    database.exec(`PRAGMA writable_schema = ON;
      UPDATE sqlite_master SET sql = replace(sql, 'format ${3 - version}', 'format ${version}')`);
  };
  const fill = (rows) =>
    sql(`WITH RECURSIVE n(at) AS (SELECT 1 UNION ALL SELECT at + 1 FROM n WHERE at < ${rows})
      INSERT INTO ${table}
      SELECT CAST(printf('%09d', at) AS BLOB), 'filled', 1e15, at, x'00' FROM n`);
  const engine = (options) => sqliteEngine({ path: file, ...options });
  return { file, table, engine, sql, setVersion, fill, child: { path: file } };
}

testSqlRules(newPlace);

test('delete does not read the value', async (t) => {
  const cache = cacheOn(t, newPlace(t).engine());
  await cache.set('image', new Uint8Array(500_000));
  const { mock } = t.mock.method(StatementSync.prototype, 'get');
  assert.equal(await cache.delete('image'), true);
  const columns = mock.calls.flatMap(({ result }) => Object.keys(result ?? {}));
  assert.deepEqual([columns.includes('expires'), columns.includes('value')], [true, false]);
});

for (const [client, open] of Object.entries(OPENERS)) {
  describe(client, () => {
    test('the driver passes checkDriver', async (t) => {
      t.mock.method(console, 'warn', () => {});
      const sqliteDriver = await driverOf('sqlite');
      const options = { path: newFile(), open };
      const disconnect = (driver) => driver.close();
      const { passed } = await checkDriver(() => sqliteDriver(options), { disconnect });
      assert.equal(passed.length, 11);
    });

    for (const [what, targetOf] of [
      ['folder', path.dirname],
      ['file', (file) => file],
    ]) {
      test(`a running cache shares the new file after its ${what} was removed`, async (t) => {
        const file = path.join(`${newFile()}-folder`, 'app.db');
        const cache = cacheOn(t, sqliteEngine({ path: file, open }));
        await cache.set('price', 'old');
        rmSync(targetOf(file), { recursive: true });
        // The killed process leaves its write in the write-ahead log. Closing the old file must not
        // remove that log.
        await startChild({ task: 'killed', path: file }).result;
        assert.deepEqual(
          [await cache.get('price'), await cache.get('last')],
          [undefined, 'awaited'],
        );
        rmSync(targetOf(file), { recursive: true });
        await cache.set('price', 'new');
        assert.equal(await cacheOn(t, sqliteEngine({ path: file, open })).get('price'), 'new');
      });
    }

    test('a write waits for a lock while timers run and reads are answered', async (t) => {
      const { file, engine } = newPlace(t);
      const cache = cacheOn(t, engine({ open }));
      await cache.set('k', 1);
      const other = connectTo(t, file, open);
      other.exec('BEGIN IMMEDIATE');
      const writing = cache.set('new', 2);
      for (let turns = 0; turns < 20; turns++) await turn();
      assert.equal(await Promise.race([writing, cache.get('k')]), 1);
      other.exec('COMMIT');
      assert.deepEqual([await writing, await cache.get('new')], [true, 2]);
    });

    test('a damaged file gives an error that says so, until it is removed', async (t) => {
      letSweepsFinish(t);
      const { file, engine } = newPlace(t);
      const first = cacheOn(t, engine({ open }));
      await first.set('k', 1);
      await first.close();
      const cache = cacheOn(t, engine({ open }));
      for (const damaged of [readFileSync(file).fill(7, 4096), Buffer.alloc(5000, 'text')]) {
        writeFileSync(file, damaged);
        const error = { code: 'ERR_CACHE_CONNECTION', message: /cache \d+\.db is damaged/ };
        await assert.rejects(cache.get('k'), error);
        await assert.rejects(cache.set('k', 2), error);
        assert.deepEqual(readFileSync(file), damaged);
      }
      rmSync(file);
      assert.deepEqual([await cache.set('k', 3), await cache.get('k')], [true, 3]);
    });
  });
}

test('a file may be in the root of a drive, for which mkdir fails on Windows', async (t) => {
  t.mock.method(fs, 'mkdirSync', () => {
    throw Object.assign(new Error('EPERM: operation not permitted, mkdir'), { code: 'EPERM' });
  });
  const file = newFile();
  await cacheOn(t, sqliteEngine({ path: file })).set('k', 1);
  assert.equal(await cacheOn(t, sqliteEngine({ path: file })).get('k'), 1);
  const missing = cacheOn(t, sqliteEngine({ path: path.join(newFile(), 'app.db') }));
  await assert.rejects(missing.get('k'), /EPERM.+mkdir/);
});

test('the folder is created by the first call, and close leaves one file', async (t) => {
  letSweepsFinish(t);
  const file = path.join(newFile(), 'deep', 'app.db');
  const cache = cacheOn(t, sqliteEngine({ path: file }));
  assert.equal(existsSync(path.dirname(file)), false);
  await cache.set('k', 1);
  assert.equal(existsSync(`${file}-wal`), true);
  await cache.close();
  assert.deepEqual([existsSync(file), existsSync(`${file}-wal`)], [true, false]);
});

test('open gets the absolute path, and its connection has no busy timeout', async (t) => {
  letSweepsFinish(t);
  const file = newFile();
  let opened;
  const open = (given) => {
    assert.equal(given, file);
    opened = OPENERS['better-sqlite3'](given).defaultSafeIntegers();
    return opened;
  };
  const cache = cacheOn(t, sqliteEngine({ path: path.relative(process.cwd(), file), open }));
  assert.deepEqual([await cache.getOrSet('k', () => 1), await cache.delete('k')], [1, true]);
  assert.equal(opened.pragma('busy_timeout', { simple: true }), 0n);
  await cache.close();
  assert.equal(opened.open, false);
});

test('a wrong path or open gives an error with the remedy', async (t) => {
  const url = pathToFileURL(newFile());
  const wrong = [
    ...[url, url.href, '', undefined].map((given) => [{ path: given }, /fileURLToPath/]),
    ...['a.db', undefined].map((given) => [given, /pass an object, as in \{ path \}/]),
    [{ path: '~/cache.db' }, /homedir/],
    [{ path: 'postgres://ada:secret@db/app' }, /^path starts with "postgres:"; pass/],
    [{ path: 'a.db', open: {} }, /open/],
    [{ path: 'a.db', table: 'sqlite_master' }, /reserves/],
    [{ path: 'a.db', table: 'main.cache' }, /table/],
  ];
  for (const [options, message] of wrong) {
    assert.throws(() => sqliteEngine(options), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
  }
  const cache = cacheOn(t, sqliteEngine({ path: newFile(), open: async () => {} }));
  await assert.rejects(cache.get('k'), /open must return a connection/);
});

test('clear removes 100,000 rows within the default timeout', async (t) => {
  const place = newPlace(t);
  const cache = cacheOn(t, place.engine(), { timeout: undefined });
  await cache.connect();
  await place.fill(100_000);
  assert.equal(await countRows(place), 100_000);
  await cache.clear();
  assert.equal(await countRows(place), 0);
});

test('a file with a foreign table keeps all its bytes', async (t) => {
  const { file, engine, sql } = newPlace(t);
  await sql('CREATE TABLE TideCache (id)');
  const before = readFileSync(file);
  await assert.rejects(cacheOn(t, engine()).set('k', 1), { code: 'ERR_CACHE_FORMAT' });
  assert.deepEqual(readFileSync(file), before);
});

test('a table in the documented format is read', async (t) => {
  const { engine, sql } = newPlace(t);
  await sql(`CREATE TABLE tidecache ( /* tidecache format 1 */ key BLOB PRIMARY KEY NOT NULL,
    version TEXT NOT NULL, expires INTEGER NOT NULL, used INTEGER NOT NULL, value BLOB NOT NULL)`);
  await sql(
    `INSERT INTO tidecache VALUES (x'6b', 'v', ${2 ** 52}, 1, x'ff010100${'00'.repeat(16)}6869')`,
  );
  const { value, expiresAt } = await cacheOn(t, engine()).getEntry('k');
  assert.deepEqual([value, expiresAt], ['hi', Infinity]);
});

test('a read-only file serves reads, and writes say that it is read-only', async (t) => {
  const { engine } = newPlace(t);
  await cacheOn(t, engine()).set('k', 1);
  const cache = cacheOn(t, engine({ open: (file) => new DatabaseSync(file, { readOnly: true }) }));
  assert.deepEqual([await cache.get('k'), await cache.getOrSet('new', () => 2)], [1, 2]);
  for (const call of [() => cache.set('k', 2), () => cache.delete('k'), () => cache.clear()]) {
    await assert.rejects(call(), { code: 'ERR_CACHE_CONNECTION', message: /\.db is read-only/ });
  }
  // The removals wait for their retry, and meanwhile this process does not serve the entry.
  assert.equal(await cache.get('k'), undefined);
});

test('a read-only file takes writes again once it is writable', async (t) => {
  const { engine } = newPlace(t);
  await cacheOn(t, engine()).set('k', 1);
  let readOnly = true;
  const cache = cacheOn(t, engine({ open: (file) => new DatabaseSync(file, { readOnly }) }));
  await assert.rejects(cache.set('k', 2), /is read-only/);
  readOnly = false;
  assert.deepEqual([await cache.set('k', 3), await cache.get('k')], [true, 3]);
});

test('a process that holds a removed file does not damage the one that replaces it', async (t) => {
  const { file, engine, sql } = newPlace(t);
  const cache = cacheOn(t, engine());
  await cache.setMany(Array.from({ length: 100 }, (_, at) => [`k${at}`, 'x'.repeat(5000)]));
  rmSync(file);
  await startChild({ task: 'killed', path: file }).result;
  assert.deepEqual([await cache.get('k1'), await cache.get('last')], [undefined, 'awaited']);
  assert.equal((await sql('PRAGMA integrity_check'))[0].integrity_check, 'ok');
});

test('a full disk gives an error that says so, and a delete makes room', async (t) => {
  const open = (file) => {
    const database = new DatabaseSync(file);
    database.exec('PRAGMA max_page_count = 40');
    return database;
  };
  const cache = cacheOn(t, newPlace(t).engine({ open }));
  const large = 'x'.repeat(100_000);
  await cache.set('first', large);
  const error = { code: 'ERR_CACHE_CONNECTION', message: /because the disk is full; remove it/ };
  await assert.rejects(cache.set('second', large), error);
  assert.equal(await cache.delete('first'), true);
  assert.equal(await cache.set('second', large), true);
});

test('a write that times out behind a lock never arrives, and its delete follows', async (t) => {
  const { file, engine } = newPlace(t);
  const cache = cacheOn(t, engine(), { ...LOAD, timeout: 100 });
  const other = cacheOn(t, engine());
  await other.setMany({ set: 'old', deleted: 'old' });
  await other.set('tagged', 'old', { tags: ['t'] });
  const lock = connectTo(t, file);
  lock.exec('BEGIN IMMEDIATE');
  const changes = [cache.set('set', 'late'), cache.delete('deleted'), cache.invalidateTags('t')];
  assert.deepEqual(await Promise.all(changes), [false, false, 0]);
  assert.equal(await cache.getOrSet('set', () => 'loaded'), 'loaded');
  lock.exec('COMMIT');
  await until('no delete is pending', () => cache.getStats().debts === 0);
  const found = await other.getMany(['set', 'deleted', 'tagged']);
  assert.deepEqual([...found.values()], [undefined, undefined, undefined]);
});

test('a long series of calls does not block the event loop', async (t) => {
  const cache = cacheOn(t, newPlace(t).engine());
  await cache.connect();
  const setting = turn().then(() => cache.set('k', 1));
  while (!(await cache.has('k')));
  assert.equal(await setting, true);
});

test('calls and close end under fake timers, which also expire entries', async (t) => {
  t.mock.timers.enable({ now: Date.now() });
  const cache = cacheOn(t, sqliteEngine({ path: ':memory:' }));
  for (let at = 0; at < 500; at++) await cache.getOrSet(`k${at}`, () => at, { ttl: '1m' });
  assert.equal(await cache.get('k7'), 7);
  t.mock.timers.tick(60_000);
  assert.equal(await cache.get('k7'), undefined);
  await cache.close();
});

const BETTER = pathToFileURL(requireApp.resolve('better-sqlite3')).href;
const RUNTIMES = [
  ['node:sqlite', [process.execPath]],
  ['better-sqlite3', [process.execPath], BETTER],
  ['bun:sqlite', [BUN.program], 'bun:sqlite'],
  ['node:sqlite in Deno', [DENO.program, 'run', '--allow-all', '--no-config']],
];

for (const [name, command, client] of RUNTIMES) {
  test(`${name}: a script ends without close and loses nothing; a lock times out`, async (t) => {
    const { file, engine, child } = newPlace(t);
    const run = (more) => startChild({ ...child, client, ...more }, command).result;
    assert.deepEqual(await run({ task: 'script' }), [0, 3, 4, true, false]);
    const found = await cacheOn(t, engine()).getMany(['last', 'loaded', '', '\uFEFFü😀']);
    assert.deepEqual([...found.values()], ['awaited', 'stored', undefined, Uint8Array.of(4)]);
    connectTo(t, file).exec('BEGIN IMMEDIATE');
    assert.match(await run({ task: 'blocked', timeout: 50 }), /did not answer within 50 ms/);
  });
}

test('an awaited write survives a kill', async (t) => {
  const { engine, child } = newPlace(t);
  assert.equal(await startChild({ ...child, task: 'killed' }).result, 'SIGKILL');
  assert.equal(await cacheOn(t, engine()).get('last'), 'awaited');
});

test('the adapters close the cursor of a custom keys(), which would block writes', async () => {
  const db = OPENERS['better-sqlite3'](':memory:');
  db.exec('CREATE TABLE entries (key, value)');
  const names = db.prepare('SELECT key FROM entries').pluck();
  const cache = () => ({
    get: async () => undefined,
    set: async (key, value) => db.prepare('INSERT INTO entries VALUES (?, ?)').run(key, value),
    keys: () => names.iterate(),
  });
  await keyvStore(cache()).set('ada', 1);
  assert.deepEqual(await unstorageDriver(cache()).getKeys(''), ['ada']);
  db.close();
});

if (process.platform !== 'win32') {
  test('a new database and its folders are private, and an old one keeps its mode', async (t) => {
    const root = path.dirname(newFile());
    const modeOf = (name) => fs.statSync(path.join(root, name)).mode & 0o777;
    const withLog = (name) => {
      const database = new DatabaseSync(name);
      database.exec('PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS own (a)');
      return database;
    };
    for (const [folder, options] of Object.entries({ plain: {}, own: { open: withLog } })) {
      const file = `${folder}/a/cache.db`;
      for (const mode of [0o600, 0o660]) {
        const cache = cacheOn(t, sqliteEngine({ path: path.join(root, file), ...options }));
        await cache.set('k', 1);
        assert.deepEqual([file, `${file}-wal`, `${file}-shm`].map(modeOf), [mode, mode, mode]);
        assert.deepEqual([folder, `${folder}/a`].map(modeOf), [0o700, 0o700]);
        await cache.close();
        fs.chmodSync(path.join(root, file), 0o660);
      }
    }
  });
}
