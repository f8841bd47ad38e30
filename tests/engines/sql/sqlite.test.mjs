/** Runs the suites of all backends on `sqliteEngine`, with each SQLite library. */
import assert from 'node:assert/strict';
import process from 'node:process';
import { test } from 'node:test';

import { sqliteEngine } from '../../../pkg/sqlite.js';
import { longer } from '../../lib/random.mjs';
import { runSuite } from '../../lib/run-suite.mjs';
import { OPENERS } from '../../lib/servers/sqlite.mjs';
import { SUITES } from '../lib/suites.mjs';

test('without node:sqlite the error names the option open', (t) => {
  t.mock.method(process, 'getBuiltinModule', () => undefined);
  assert.throws(() => sqliteEngine({ path: 'cache.db' }), {
    code: 'ERR_CACHE_UNSUPPORTED',
    message: /no node:sqlite.*pass the option open/,
  });
});

const ALL_SUITES = [...SUITES, '../all-backends/swarm.test.mjs'];
/** CI runs the randomized suites on PostgreSQL only, and skips them on SQLite. */
const WITHOUT_SEARCHES = ALL_SUITES.filter((file) => !/shared-|swarm/.test(file));

for (const client of longer(['node:sqlite'], Object.keys(OPENERS))) {
  for (const file of longer(WITHOUT_SEARCHES, ALL_SUITES)) {
    test(`${file} with ${client}`, (t) => runSuite(t, new URL(file, import.meta.url), client));
  }
}
