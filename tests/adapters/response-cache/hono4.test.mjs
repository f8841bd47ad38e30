/** Runs the Hono tests again with Hono 4. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { run } from '../../lib/projects/project.mjs';
import { longer } from '../../lib/random.mjs';

const env = { HONO_PACKAGE: 'hono4' };

for (const name of [
  'response-cache/hono',
  ...longer([], ['response-cache/hono-middleware']),
  'response-cache/sharing',
  'route-cache/routes-edges',
]) {
  test(`${name}.test.mjs passes with Hono 4`, async () => {
    const words = ['--test-reporter=tap', `tests/adapters/${name}.test.mjs`];
    const printed = await run(process.execPath, words, { env });
    assert.match(printed, /^# pass [1-9]\d*\n# fail 0$/m);
  });
}

/** The tests of the guide for cached routes, by file. */
const OF_THE_GUIDE = {
  'routes-careless': '^hono in memory',
  'routes-cookies': '^hono: (no view|.*stand-in|.*throws)',
};

for (const [name, pattern] of longer([], Object.entries(OF_THE_GUIDE))) {
  test(`Hono's part of ${name}.test.mjs passes with Hono 4`, async () => {
    const file = `tests/adapters/route-cache/${name}.test.mjs`;
    const words = ['--test-reporter=tap', `--test-name-pattern=${pattern}`, file];
    assert.match(await run(process.execPath, words, { env }), /^# pass [1-9]\d*\n# fail 0$/m);
  });
}
