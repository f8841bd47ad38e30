/** Runs the tests of the SQL tables in Node 24, since Node 20 has no `node:sqlite`. */
import test from 'node:test';

import { NODES } from '../../lib/projects/runtimes.mjs';
import { runSuite } from '../../lib/run-suite.mjs';

test('the tables and guard rows of releases are read on SQLite and PostgreSQL', (t) =>
  runSuite(t, NODES.at(-1).program, new URL('tables-suite.mjs', import.meta.url)));
