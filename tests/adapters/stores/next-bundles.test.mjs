/**
 * A real Next.js app whose page and route handler share a cached function. Next.js bundles the
 * package once for each, and the cache is on `globalThis`. `soak matrix` runs it.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { test } from 'node:test';

import { run, write } from '../../lib/projects/project.mjs';
import { until } from '../../lib/wait.mjs';
import { ownFolder, project } from '../lib/apps.mjs';

const next = path.join(project, 'node_modules/next/dist/bin/next');
const env = { NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: 'production' };

const APP = {
  'package.json': '{ "name": "app", "private": true, "type": "module" }',
  'next.config.mjs': 'export default { experimental: { cpus: 1 } };',
  'users.js': `import { TTLCache, withCache } from 'tidecache';
const cache = (globalThis.appCache ??= new TTLCache({ maxSize: 100, defaultTtl: '1h' }));
globalThis.queries ??= 0;
export const user = withCache(cache, async () => 'query ' + ++globalThis.queries, {
  keyPrefix: 'user',
});
(globalThis.copies ??= new Set()).add(TTLCache);\n`,
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/page.js': `import { user } from '../users.js';
export const dynamic = 'force-dynamic';
export default async function Page() {
  return <p>{await user(7)}</p>;
}\n`,
  'app/user/route.js': `import { user } from '../../users.js';
export const dynamic = 'force-dynamic';
export const GET = async () => Response.json([await user(7), globalThis.copies.size]);
export const DELETE = async () => Response.json(await user.invalidate(7));\n`,
};

/** Starts the built app, and resolves with its address. */
async function start(t, folder) {
  const words = [next, 'start', '--port', '0', '--hostname', '127.0.0.1'];
  const server = spawn(process.execPath, words, { cwd: folder, env: { ...process.env, ...env } });
  const ended = once(server, 'close');
  t.after(() => {
    server.kill();
    return ended;
  });
  let said = '';
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (text) => (said += text));
  await until('Next.js is ready', () => said.includes('Ready'));
  return /http:\/\/127\.0\.0\.1:\d+/.exec(said)[0];
}

test('withCache: a route handler invalidates the result of a page', async (t) => {
  const folder = ownFolder('next-bundles');
  await write(folder, APP);
  await run(process.execPath, [next, 'build'], { cwd: folder, env });
  const url = await start(t, folder);
  const page = async () => /<p>(query \d+)<\/p>/.exec(await (await fetch(url)).text())?.[1];
  const route = async (method) => (await fetch(`${url}/user`, { method })).json();

  assert.equal(await page(), 'query 1');
  const [result, copies] = await route('GET');
  assert.equal(copies, 2, 'the route handler has its own copy of the package');
  assert.equal(result, 'query 1');
  assert.equal(await route('DELETE'), true);
  assert.equal(await page(), 'query 2');
});
