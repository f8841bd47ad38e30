/** `postgresEngine` behind a real PgBouncer in transaction mode. `soak matrix` runs it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { postgresEngine } from '../../../pkg/postgres.js';
import { runSuite } from '../../lib/run-suite.mjs';
import { GUARDED_ROLE, poolAt, Postgres, startPgBouncer } from '../../lib/servers/postgres.mjs';
import { until } from '../../lib/wait.mjs';
import { cacheOn, LOAD } from '../lib/sql-rules.mjs';
import { SUITES } from '../lib/suites.mjs';

for (const file of SUITES) {
  test(file, (t) => runSuite(t, new URL(file, import.meta.url), 'pgbouncer'));
}

test('a wrong password is not hidden, and no setting stays in a session', async (t) => {
  const server = await Postgres.start();
  await server.query(`CREATE ROLE ${GUARDED_ROLE} SUPERUSER LOGIN PASSWORD 'right'`);
  const bouncer = await startPgBouncer(server, { [GUARDED_ROLE]: 'right' }, 'scram-sha-256');
  t.after(() => Promise.all([bouncer.stop(), server.stop()]));
  const poolOf = (password) => poolAt(bouncer.port, { user: GUARDED_ROLE, password });
  const refused = cacheOn(t, postgresEngine({ pool: poolOf('wrong') }), LOAD);
  await assert.rejects(refused.getOrSet('k', assert.fail), /'postgres' refuses the login/);

  const pool = poolOf('right');
  const cache = cacheOn(t, postgresEngine({ pool }));
  await cache.setMany(Array.from({ length: 20 }, (_, at) => [`k${at}`, at]));
  await cache.delete('k0');
  await cache.clear();
  await cache.close();
  for (let session = 0; session < 6; session++) {
    assert.deepEqual((await pool.query('SHOW lock_timeout')).rows, [{ lock_timeout: '0' }]);
  }
  await pool.end();
});

test('a read-only period costs no connection to the server, and writes resume', async (t) => {
  const server = await Postgres.start();
  const bouncer = await startPgBouncer(server);
  t.after(() => Promise.all([bouncer.stop(), server.stop()]));
  const pool = poolAt(bouncer.port);
  const cache = cacheOn(t, postgresEngine({ pool }));
  const setReadOnly = async (mode) => {
    await server.query(`ALTER SYSTEM SET default_transaction_read_only = ${mode}`);
    await server.query('SELECT pg_reload_conf()');
  };
  const canWrite = () => cache.set('other', 1).catch(() => false);
  await cache.set('k', 1);
  const [{ pid }] = (await pool.query('SELECT pg_backend_pid() AS pid')).rows;

  await setReadOnly('on');
  await until('writes fail', async () => !(await canWrite()));
  assert.equal(await cache.get('k'), 1);
  await setReadOnly('off');
  await until('writes work again', canWrite);
  assert.equal((await server.query(`SELECT FROM pg_stat_activity WHERE pid = ${pid}`)).length, 1);
  await cache.close();
  await pool.end();
});
