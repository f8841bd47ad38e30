/**
 * An app that passes requests on with `fetch` answers with `responseCache` as it does without it.
 * `tests/lib/like-fetch` has the comparison, and `cargo xtask soak fetch` tries many seeds.
 */
import path from 'node:path';
import test from 'node:test';

import { assertAlike, seedsWith } from '../../lib/like-fetch/compare.mjs';
import { longer, seeds } from '../../lib/random.mjs';
import { project } from '../lib/apps.mjs';

const folder = path.join(project, 'node_modules/tidecache');
const WAYS = ["Hono with Node's Response", 'Fastify'];

for (const way of longer(WAYS, ['Hono', ...WAYS])) {
  test(`responseCache changes nothing for a proxy in ${way}`, (t) =>
    assertAlike(t, { way, folder, seeds: seeds(longer(10, 100)) }));
}

for (const way of longer([], WAYS)) {
  test(`responseCache passes on a chunked body that it does not store, in ${way}`, (t) => {
    const method = way === 'Fastify' ? 'GET' : 'POST';
    const wanted = { method, control: 'no-store', reply: 'chunked', read: 'text', stream: '' };
    return assertAlike(t, { way, folder, seeds: seedsWith('proxy', wanted) });
  });
}

for (const stream of longer([], ['flowing', 'failing'])) {
  test(`responseCache passes on a stream that is ${stream} early, in Fastify`, (t) => {
    const wanted = { control: 'max-age=3600', reply: 'small', read: 'text', stream };
    return assertAlike(t, { way: 'Fastify', folder, seeds: seedsWith('proxy', wanted) });
  });
}
