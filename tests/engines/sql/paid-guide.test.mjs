/** Runs lib/paid-recipes.mjs in the newest Node, because Node 20 has no `node:sqlite`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { run } from '../../lib/projects/project.mjs';
import { NODES } from '../../lib/projects/runtimes.mjs';

const { program, version } = NODES.at(-1);

test(`the recipes of the guide to paid calls work in Node ${version}`, async () => {
  const printed = await run(program, ['--test-reporter=tap', 'tests/engines/lib/paid-recipes.mjs']);
  assert.match(printed, /^# pass [1-9]\d*\n# fail 0$/m);
});
