/** `postgresEngine` while its address leads to a real standby, or its sessions are read-only. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';

import { postgresEngine } from '../../../pkg/postgres.js';
import { TcpProxy } from '../../lib/proxy.mjs';
import { poolAt, Postgres } from '../../lib/servers/postgres.mjs';
import { until } from '../../lib/wait.mjs';
import { cacheOn, LOAD } from '../lib/sql-rules.mjs';

const primary = await Postgres.start();
after(() => primary.stop());

/** Resolves with a pool that has opened all its connections, and that ends with the test. */
async function fullPool(t, port, options) {
  const pool = poolAt(port, { max: 4, ...options }).on('error', () => undefined);
  // The caches of the test are closed by later hooks, which must not wait for this one.
  t.after(() => void setImmediate(() => pool.end()));
  const clients = await Promise.all(Array.from({ length: 4 }, () => pool.connect()));
  for (const client of clients) client.release();
  return pool;
}

/** Resolves with whether four concurrent writes succeed. */
async function canWrite(cache) {
  const results = await Promise.allSettled(['a', 'b', 'c', 'd'].map((key) => cache.set(key, 1)));
  return results.every(({ value }) => value === true);
}

test('a cache leaves a standby once its address leads to the primary', async (t) => {
  const direct = cacheOn(t, postgresEngine({ pool: await fullPool(t, primary.port) }));
  await direct.setMany([
    ['kept', 1],
    ['deleted', 1],
  ]);
  const standby = await primary.startStandby();
  t.after(() => standby.stop());
  const address = await TcpProxy.forTest(t, standby.port);
  const open = async (options) =>
    cacheOn(t, postgresEngine({ pool: await fullPool(t, address.port) }), options);
  const [reader, writer, deleter] = await Promise.all([open(), open(), open(LOAD)]);
  await assert.rejects(reader.get('kept'), /unlogged relations during recovery/);
  assert.equal(await canWrite(writer), false);
  await deleter.delete('deleted');
  assert.equal(await direct.get('deleted'), 1);

  address.target = primary.port;
  await Promise.all([
    until('reads work again', () => reader.get('kept').catch(() => false)),
    until('writes work again', () => canWrite(writer)),
    until('the pending delete arrives', async () => {
      await deleter.getOrSet('traffic', () => 1);
      return !(await direct.has('deleted'));
    }),
  ]);
});

test('read-only sessions still serve hits, and are replaced four times a second', async (t) => {
  const table = 'read_only';
  const direct = cacheOn(t, postgresEngine({ pool: await fullPool(t, primary.port), table }));
  await direct.set('kept', 1);
  // A session keeps the setting that its role had when it began.
  await primary.query('CREATE ROLE app SUPERUSER LOGIN');
  await primary.query('ALTER ROLE app SET default_transaction_read_only = on');
  const pool = await fullPool(t, primary.port, { user: 'app' });
  const cache = cacheOn(t, postgresEngine({ pool, table }));
  let drops = 0;
  pool.on('release', (mustDrop) => (drops += Number(mustDrop === true)));

  const start = performance.now();
  await until('three connections are dropped', async () => {
    await assert.rejects(cache.set('kept', 2), /read-only transaction/);
    assert.equal(await cache.get('kept'), 1);
    return drops >= 3;
  });
  assert.ok(performance.now() - start >= (drops - 1) * 250);

  await primary.query('ALTER ROLE app RESET default_transaction_read_only');
  await until('writes work again', () => canWrite(cache));
});
