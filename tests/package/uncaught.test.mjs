/** For an uncaught error, Node must print the error and not the package's source code. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { makeProject, run } from '../lib/projects/project.mjs';

const project = await makeProject('uncaught');

const PROGRAMS = {
  'a wrong option': "new (require('tidecache').TTLCache)({ defaultTtl: 'soon' })",
  'a wrong key': "new (require('tidecache').TTLCache)().get(1)",
  'a closed cache':
    "const c = new (require('tidecache').TTLCache)(); c.close().then(() => c.get('a'))",
  'a wrong option of LRUCache': "new (require('tidecache/lru').LRUCache)({})",
  'no nodes': "new (require('tidecache/cluster').DistributedCache)({ nodes: [] })",
  'no node that answers':
    "new (require('tidecache/cluster').DistributedCache)({ nodes: ['ws://127.0.0.1:1'] }).get('a')",
  'a wrong option of the response cache':
    "require('tidecache/http').createCache({ maxBytes: 'x' })",
};

for (const [name, program] of Object.entries(PROGRAMS)) {
  test(`an uncaught error is printed without the source of the package: ${name}`, async () => {
    const said = await run(process.execPath, ['-e', program], { cwd: project }).then(
      () => assert.fail('it does not fail'),
      (error) => error.message,
    );
    assert.match(said, /code: 'ERR_CACHE_/);
    const longest = Math.max(...said.split('\n').map((line) => line.length));
    assert.ok(longest < 600, `a line has ${longest} characters:\n${said}`);
  });
}
