/** Runs the Hono tests again in the newest Node, where `load` imports Hono 5. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { run } from '../../lib/projects/project.mjs';
import { NODES } from '../../lib/projects/runtimes.mjs';
import { longer } from '../../lib/random.mjs';

const { program, version } = NODES.at(-1);

for (const name of [
  'response-cache/hono',
  ...longer([], ['response-cache/hono-middleware']),
  'response-cache/sharing',
  'route-cache/routes-edges',
]) {
  test(`${name}.test.mjs passes in Node ${version}`, async () => {
    const words = ['--test-reporter=tap', `tests/adapters/${name}.test.mjs`];
    const printed = await run(program, words);
    assert.match(printed, /^# pass [1-9]\d*\n# fail 0$/m);
  });
}

/** The tests of the guide for cached routes, by file. */
const OF_THE_GUIDE = {
  'routes-careless': '^hono in memory',
  'routes-cookies': '^hono: (no view|.*stand-in|.*throws)',
};

for (const [name, pattern] of longer([], Object.entries(OF_THE_GUIDE))) {
  test(`Hono's part of ${name}.test.mjs passes in Node ${version}`, async () => {
    const file = `tests/adapters/route-cache/${name}.test.mjs`;
    const words = ['--test-reporter=tap', `--test-name-pattern=${pattern}`, file];
    assert.match(await run(program, words), /^# pass [1-9]\d*\n# fail 0$/m);
  });
}
