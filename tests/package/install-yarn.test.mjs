/** The package's files under Yarn's Plug'n'Play, which replaces most of `node:fs`. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';

import { inRoot, lastJson, run, tarball, write } from '../lib/projects/project.mjs';

const tools = inRoot('target/package-tests/yarn');
// Yarn refuses a folder below another project.
const app = await mkdtemp(path.join(tmpdir(), 'tidecache-yarn-'));
after(() => rm(app, { recursive: true, force: true }));

const env = {
  YARN_ENABLE_IMMUTABLE_INSTALLS: '0',
  YARN_ENABLE_NETWORK: '0',
  YARN_ENABLE_TELEMETRY: '0',
  YARN_GLOBAL_FOLDER: path.join(app, '.global'),
};
const program = path.join(tools, 'node_modules/@yarnpkg/cli-dist/bin/yarn.js');
const yarn = (...words) => run(process.execPath, [program, ...words], { cwd: app, env });

before(async () => {
  await write(tools, { 'package.json': '{ "private": true }' });
  await run('npm', ['install', '--no-audit', '--ignore-scripts', '@yarnpkg/cli-dist@4'], {
    cwd: tools,
  });
  await write(app, { 'package.json': '{ "type": "module" }', 'yarn.lock': '' });
  await yarn('add', `tidecache@file:${tarball}`);
});

/** Runs a script twice. Resolves with the `result` of each run, which must have no `errors`. */
async function runTwice(script) {
  const end = 'console.log(JSON.stringify({ result, errors, isPnp: "pnp" in process.versions }));';
  await write(app, { 'main.js': `const errors = [];\n${script}\n${end}\nprocess.exit();` });
  const results = [];
  while (results.length < 2) {
    const { result, ...rest } = lastJson(await yarn('node', 'main.js'));
    assert.deepEqual(rest, { errors: [], isPnp: true });
    results.push(result);
  }
  return results;
}

test("file: under Plug'n'Play, the next run finds a large snapshot and its journal", async () => {
  const results = await runTwice(`import { TTLCache } from 'tidecache';
    import { file } from 'tidecache/persist';
    const cache = new TTLCache({ persist: file('data/cache.bin'), defaultTtl: '1d' });
    cache.on('error', ({ error }) => errors.push(error.message));
    const result = (await cache.items()).length;
    await cache.clear();
    for (let at = 0; at < 1000; at++) await cache.set('key ' + at, 'x'.repeat(1000));
    await cache.flush();
    await cache.delete('key 0');
    await cache.delete('key 1');`);
  assert.deepEqual(results, [0, 998]);
});

test("directory: under Plug'n'Play, the next run serves what was not purged", async () => {
  const results = await runTwice(`import { rmSync } from 'node:fs';
    import { createCache } from 'tidecache/http';
    const on = ({ type, reason }) => type === 'error' && errors.push(reason);
    const cache = createCache({ storage: { directory: 'responses' }, on });
    const bodies = { small: 'tide', large: 'tides '.repeat(50_000), purged: 'ebb' };
    const result = [];
    const get = cache.fetch(async ({ url }) => {
      result.push(new URL(url).pathname.slice(1));
      return new Response(bodies[result.at(-1)], { headers: { 'cache-control': 'max-age=600' } });
    });
    async function getAll() {
      for (const [name, body] of Object.entries(bodies)) {
        const text = await (await get('https://origin.test/' + name)).text();
        if (text !== body) errors.push(name + ' is wrong');
        await cache.settled();
      }
    }
    await getAll();
    await cache.purge({ url: 'https://origin.test/purged' });
    // Only the second run deletes the directory, since the start after that is empty.
    if (result.length === 1) {
      rmSync('responses', { recursive: true });
      await getAll();
      await getAll();
    }
    await cache.close();`);
  const all = ['small', 'large', 'purged'];
  assert.deepEqual(results, [all, ['purged', ...all]]);
});
