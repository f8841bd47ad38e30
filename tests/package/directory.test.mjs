/** `storage: { directory }` in each server runtime, and the permissions that it needs in Deno. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import test from 'node:test';

import { lastJson, makeProject, run } from '../lib/projects/project.mjs';
import { BUN, DENO, NODE } from '../lib/projects/runtimes.mjs';

const project = await makeProject('directory', {
  'app.mjs': `
    import { createCache } from 'tidecache/http';
    console.warn = () => {};
    let downloads = 0;
    const headers = { 'cache-control': 'max-age=600' };
    async function start() {
      const cache = createCache({ storage: { directory: 'cache' } });
      const get = cache.fetch(async () => new Response(String(++downloads), { headers }));
      const body = await (await get('https://a.test/')).text();
      await cache.settled();
      return { body, errors: cache.stats().errors, close: () => cache.close() };
    }
    await (await start()).close();
    const both = [await start(), await start()];
    for (const { close } of both) await close();
    console.log(JSON.stringify([...both, await start()].map(({ body, errors }) => [body, errors])));
  `,
});

/** The body and the number of errors: after a restart, of a second cache, and after that. */
const EXPECTED = [
  ['1', 0],
  ['2', 1],
  ['3', 0],
];

/** Runs the app on a directory that has only the file of an earlier owner. */
async function runApp(program, args, env) {
  const folder = path.join(project, 'cache', 'tidecache%2Fdefault');
  rmSync(path.dirname(folder), { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  writeFileSync(path.join(folder, `owner-${process.pid}-1-a`), '');
  return lastJson(await run(program, [...args, 'app.mjs'], { cwd: project, env }));
}

for (const [name, { program }, args] of [
  ['Node', NODE, []],
  ['Bun', BUN, ['run']],
]) {
  test(`a directory has one owner at a time in ${name}`, async () => {
    assert.deepEqual(await runApp(program, args), EXPECTED);
  });
}

test('Deno asks for no permission beyond the directory', async () => {
  const log = path.join(project, 'permissions.ndjson');
  const flags = ['--no-prompt', '--no-lock', '--no-remote', '--node-modules-dir=manual'];
  const args = ['run', ...flags, '--allow-read=cache', '--allow-write=cache'];
  const env = { ...process.env, DENO_AUDIT_PERMISSIONS: log };
  assert.deepEqual(await runApp(DENO.program, args, env), EXPECTED);
  const asked = readFileSync(log, 'utf8').trim().split('\n').map(JSON.parse);
  const others = asked.filter(({ value }) => !/(^|[\\/])cache($|[\\/])/.test(value));
  assert.deepEqual(others, []);
});
