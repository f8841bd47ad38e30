/**
 * A cached `fetch` acts like `fetch`: `tests/lib/like-fetch` has the comparison and the differences
 * that it accepts. `cargo xtask soak fetch` tries many seeds, also in Node 24, Deno and Bun.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

import { assertAlike, differingSeeds, inNode, seedsWith } from '../../lib/like-fetch/compare.mjs';
import { packageFile } from '../../lib/package.mjs';
import { amount, atScale, longer, seeds } from '../../lib/random.mjs';
import { releasedFile } from '../../lib/releases/releases.mjs';

async function otherRuntimes() {
  const { BUN, DENO, NODES } = await import('../../lib/projects/runtimes.mjs');
  const deno = ['run', '--allow-all', '--no-lock', '--no-remote', '--v8-flags=--expose-gc'];
  return {
    'the newest Node': inNode(NODES.at(-1).program),
    Deno: [DENO.program, ...deno],
    Bun: [BUN.program],
  };
}

const runtimes = { Node: inNode(), ...(await longer(() => ({}), otherRuntimes)()) };

for (const [runtime, command] of Object.entries(runtimes)) {
  for (const way of ['tidecache/http', 'tidecache/http/lite']) {
    test(`fetch of ${way} sends and returns what fetch does, in ${runtime}`, (t) => {
      const chosen = seeds(longer(amount(5, 20), 200));
      return assertAlike(t, { way, folder: packageFile(''), seeds: chosen, command });
    });
  }
}

/** Resolves with the seeds of such plans in which 0.8.0 differs from `fetch`. */
function faultsOfRelease(t, wanted, patience) {
  const folder = releasedFile('0.8.0', '');
  const chosen = seedsWith('full', wanted);
  return differingSeeds(t, { way: 'tidecache/http', folder, seeds: chosen, patience });
}

atScale(test)('the comparison finds that 0.8.0 loses a body that is read late', async (t) => {
  const wanted = { method: 'POST', strategy: 'default', reply: 'small', read: 'text' };
  const found = await faultsOfRelease(t, { ...wanted, isLate: true });
  assert.ok(found.some(({ result }) => result === 'TypeError'));
});

atScale(test)('the comparison finds that 0.8.0 loses an abort', async (t) => {
  const wanted = { reply: 'events', read: 'text', abort: 'reading', isLate: false };
  const found = await faultsOfRelease(t, wanted, 25);
  assert.ok(found.some(({ result }) => result === 'hangs'));
});

atScale(test)('the comparison finds that 0.8.0 ends a refresh with its caller', async (t) => {
  const found = await faultsOfRelease(t, { history: 'refreshed', reply: 'small' });
  assert.match(found.flatMap(({ lines }) => lines).join('\n'), /^got etag: "new".*"old"/m);
});

atScale(test)('integrity acts as in fetch for a stale response, unlike in 0.9.0', async (t) => {
  const wanted = { history: 'confirmed', reply: 'small' };
  const chosen = ['right', 'wrong'].flatMap((integrity) =>
    seedsWith('full', { ...wanted, integrity }),
  );
  const options = { way: 'tidecache/http', seeds: chosen };
  await assertAlike(t, { ...options, folder: packageFile('') });
  const found = await differingSeeds(t, { ...options, folder: releasedFile('0.9.0', '') });
  assert.ok(
    found.some(({ plan, result }) => plan.integrity === 'right' && /^rejects/.test(result)),
  );
});
