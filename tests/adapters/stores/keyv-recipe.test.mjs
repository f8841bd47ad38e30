/** The manual's recipe for cache-manager, with the newest Keyv. */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';
import { pathToFileURL } from 'node:url';

import { examplesOf } from '../../lib/manual/examples.mjs';
import { textOf } from '../../lib/manual/manual.mjs';
import { write } from '../../lib/projects/project.mjs';
import { load, project } from '../lib/apps.mjs';

const { createCache } = await load('cache-manager');

test("cache-manager's wrap loads once with the recipe, and returns the whole value", async (t) => {
  const warn = t.mock.method(console, 'warn');
  const page = await textOf('adapters/keyv-unstorage-apollo.md');
  const { code } = examplesOf(page).find((example) => example.code.includes('new Keyv('));
  const recipe = `${code.replace("from 'keyv'", "from 'keyv6'")}\nexport { keyv };`;
  await write(project, { 'keyv-recipe.mjs': recipe });
  const { keyv } = await import(pathToFileURL(path.join(project, 'keyv-recipe.mjs')));

  const manager = createCache({ stores: [keyv], ttl: 60_000 });
  for (const [key, value] of Object.entries({ user: { id: 7 }, price: { value: 499, in: 'ct' } })) {
    const loader = t.mock.fn(async () => value);
    for (let call = 0; call < 10; call++) assert.deepEqual(await manager.wrap(key, loader), value);
    assert.equal(loader.mock.callCount(), 1);
  }
  assert.equal(warn.mock.callCount(), 0);
});
