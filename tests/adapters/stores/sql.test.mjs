/** Runs the adapters on SQLite and PostgreSQL in Node 24, since Node 20 has no `node:sqlite`. */
import { test } from 'node:test';

import { NODES } from '../../lib/projects/runtimes.mjs';
import { runSuite } from '../../lib/run-suite.mjs';

test('the adapters work on the SQL engines', (t) =>
  runSuite(t, NODES.at(-1).program, new URL('sql/adapters.mjs', import.meta.url)));
