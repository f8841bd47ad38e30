/** The tests of Hono once more in the newest Node, where `load` gives them Hono 5. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { run } from '../package/lib/project.mjs';
import { NODES } from '../package/lib/runtimes.mjs';

const { program, version } = NODES.at(-1);

for (const name of ['hono', 'hono-middleware', 'sharing', 'routes-edges']) {
  test(`${name}.test.mjs passes in Node ${version}`, async () => {
    const words = ['--test-reporter=tap', `tests/adapters/${name}.test.mjs`];
    const printed = await run(program, words);
    assert.match(printed, /^# pass [1-9]\d*\n# fail 0$/m);
  });
}
