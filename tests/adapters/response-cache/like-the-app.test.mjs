/**
 * An app that passes requests on with `fetch` answers with `responseCache` as it does without it.
 * `tests/lib/like-fetch` has the comparison, and `cargo xtask soak fetch` tries many seeds.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';

import { assertAlike, differingSeeds, inNode, seedsWith } from '../../lib/like-fetch/compare.mjs';
import { NODES } from '../../lib/projects/runtimes.mjs';
import { longer, seeds } from '../../lib/random.mjs';
import { releasedFile } from '../../lib/releases/releases.mjs';
import { project } from '../lib/apps.mjs';

const folder = path.join(project, 'node_modules/tidecache');
const WAYS = ["Hono with Node's Response", 'Fastify'];

for (const { program, version } of longer([NODES[0]], [NODES[0], NODES.at(-1)])) {
  for (const way of longer(WAYS, ['Hono', ...WAYS])) {
    test(`responseCache changes nothing for a proxy in ${way}, in Node ${version}`, (t) =>
      assertAlike(t, { way, folder, seeds: seeds(longer(10, 100)), command: inNode(program) }));
  }
}

for (const way of longer([], WAYS)) {
  test(`the comparison finds that 0.8.0 loses a body in ${way}`, async (t) => {
    const method = way === 'Fastify' ? 'GET' : 'POST';
    const wanted = { method, control: 'no-store', reply: 'chunked', read: 'text', stream: '' };
    const options = { way, folder: releasedFile('0.8.0', ''), seeds: seedsWith('proxy', wanted) };
    const found = await differingSeeds(t, options);
    assert.ok(found.some(({ result }) => /^(0 bytes|TypeError|rejects)/.test(result)));
  });
}

for (const way of longer([], ['Fastify'])) {
  test(`the comparison finds that 0.9.0 mishandles early streams in ${way}`, async (t) => {
    const compare = (stream) => {
      const wanted = { control: 'max-age=60', reply: 'small', read: 'text', stream };
      const chosen = seedsWith('proxy', wanted);
      return differingSeeds(t, { way, folder: releasedFile('0.9.0', ''), seeds: chosen });
    };
    assert.ok((await compare('flowing')).some(({ result }) => /^0 bytes/.test(result)));
    await assert.rejects(compare('failing'), /the rendering has failed/);
  });
}
