/** The tables that releases have written in SQLite and PostgreSQL, and their guard rows. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import test from 'node:test';

import { loadPrevious, loadToday, PREVIOUS, since, stored } from '../../lib/releases/releases.mjs';
import { poolAt, Postgres } from '../../lib/servers/postgres.mjs';
import { deferred } from '../../lib/tools.mjs';
import { compareLongKeysTable, compareTables, opener } from './lib/tables.mjs';

/** Each resolves with the engine's option for a copy of what a release has stored. */
const DATABASES = {
  SQLite: async (t, release) => ({ path: stored(release, 'cache.db') }),
  async PostgreSQL(t, release) {
    const postgres = await Postgres.start();
    const pool = poolAt(postgres.port);
    t.after(() => pool.end().then(() => postgres.stop()));
    await postgres.query(readFileSync(stored(release, 'postgres.sql'), 'utf8'));
    return { pool };
  },
};

/** Starts a load, and resolves with a function that ends it with a value. */
async function startLoad(cache, key) {
  const started = deferred();
  const value = deferred();
  const call = cache.getOrSet(key, () => {
    started.resolve();
    return value.promise;
  });
  await started.promise;
  return (loaded) => {
    value.resolve(loaded);
    return call;
  };
}

/** A guard row lives only as long as its load, so a running client writes it. */
async function checkGuardRows(loading, other) {
  const endKept = await startLoad(loading, 'kept');
  const endDeleted = await startLoad(loading, 'deleted');
  assert.equal(await other.has('kept'), false);
  await other.delete('deleted');
  await endKept('stored');
  await endDeleted('outdated');
  assert.deepEqual([await other.get('kept'), await other.get('deleted')], ['stored', undefined]);
  await loading.close();
  await other.close();
}

for (const release of since('0.6.0')) {
  for (const [name, restore] of Object.entries(DATABASES)) {
    test(`${name} with the tables of ${release}`, async (t) => {
      const where = await restore(t, release);
      const openToday = await opener(loadToday, where);

      await t.test('all entries are read', () => compareTables(openToday));
      if (since('0.7.0').includes(release)) {
        await t.test('entries with long keys are read', () => compareLongKeysTable(openToday));
      }
      if (release !== PREVIOUS) return;
      const openReleased = await opener(loadPrevious, where);
      await t.test("the release's guard row is a miss, and a delete wins over its load", () =>
        checkGuardRows(openReleased('old'), openToday('old')),
      );
      await t.test("the release treats today's guard row in the same way", () =>
        checkGuardRows(openToday('new'), openReleased('new')),
      );
    });
  }
}
