/** Drops stored responses whose bodies are files without reading them; prints the warnings. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { load } from '../../lib/package.mjs';
import { turn } from '../../lib/tools.mjs';

const { createCache } = await load('tidecache/http');

const warnings = [];
process.on('warning', ({ message }) => warnings.push(message));
const directory = await mkdtemp(path.join(tmpdir(), 'tidecache-unread-'));
const cache = createCache({ storage: { directory } });
const get = cache.fetch(
  async () => new Response('x'.repeat(200_000), { headers: { 'cache-control': 'max-age=600' } }),
);

async function ask(count) {
  for (let at = 0; at < count; at++) await get('http://origin.test/');
}

await (await get('http://origin.test/')).text();
await cache.settled();
await ask(20);
const { hits } = cache.stats();
for (let at = 0; at < 20; at++) {
  globalThis.gc();
  // During this wait, Node closes any file handle that was garbage-collected, and warns.
  await turn();
  await turn();
}
await rm(directory, { recursive: true });
console.log(JSON.stringify({ hits, warnings }));
