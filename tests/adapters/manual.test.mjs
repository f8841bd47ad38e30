/** The examples of docs/adapters.md that need a framework. */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { exampleModules } from '../lib/manual/manual.mjs';
import { write } from '../lib/projects/project.mjs';
import { until } from '../lib/wait.mjs';
import { project } from './lib/apps.mjs';

/** By what an example needs: a function that returns the `Cache-Status` of its app's page. */
const ASK = {
  'needs unstorage': undefined,
  'needs hono': `async () => {
    const response = await app.request('/');
    await response.text();
    return response.headers.get('cache-status');
  }`,
  'needs fastify': `async () => (await app.inject('/')).headers['cache-status']`,
};

const examples = await exampleModules('adapters.md');

test('each example that needs a framework is known here', () => {
  assert.deepEqual(
    examples.map(({ reason }) => reason),
    Object.keys(ASK),
  );
});

for (const { reason, line, code } of examples) {
  test(`the example that ${reason} does what it says`, async () => {
    const file = `manual-${line}.mjs`;
    await write(project, { [file]: `${code}\nexport const ask = ${ASK[reason]};\n` });
    const { ask } = await import(pathToFileURL(path.join(project, file)).href);
    if (ask === undefined) return;
    assert.match(await ask(), /fwd=uri-miss/);
    await until('the page is a hit', async () => (await ask()).startsWith('tidecache;hit'));
  });
}
