/** Runs the adapters on SQLite and PostgreSQL in Node 24, since Node 20 has no `node:sqlite`. */
import { test } from 'node:test';

import { runSuite } from '../engines/lib/suites.mjs';
import { NODES } from '../package/lib/runtimes.mjs';

test('the adapters work on the SQL engines', (t) =>
  runSuite(t, NODES.at(-1).program, '../adapters/sql/adapters.mjs'));
