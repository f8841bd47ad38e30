/**
 * A cached `fetch` acts like `fetch`: `tests/lib/like-fetch` has the comparison and the differences
 * that it accepts. `cargo xtask soak fetch` tries many seeds, also in Deno and Bun.
 */
import test from 'node:test';

import { assertAlike, inNode, seedsWith } from '../../lib/like-fetch/compare.mjs';
import { packageFile } from '../../lib/package.mjs';
import { amount, atScale, longer, seeds } from '../../lib/random.mjs';

async function otherRuntimes() {
  const { BUN, DENO } = await import('../../lib/projects/runtimes.mjs');
  const deno = ['run', '--allow-all', '--no-lock', '--no-remote', '--v8-flags=--expose-gc'];
  return {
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

/** Kinds of plans that have found a fault, and that a few seeds rarely draw. */
const RARE_PLANS = {
  'a body is read late': {
    method: 'POST',
    strategy: 'default',
    reply: 'small',
    read: 'text',
    isLate: true,
  },
  'a read is aborted': { reply: 'events', read: 'text', abort: 'reading', isLate: false },
  'a refresh outlives its caller': { history: 'refreshed', reply: 'small' },
  'a stale response has the right integrity': {
    history: 'confirmed',
    reply: 'small',
    integrity: 'right',
  },
  'a stale response has a wrong integrity': {
    history: 'confirmed',
    reply: 'small',
    integrity: 'wrong',
  },
};

for (const [what, wanted] of Object.entries(RARE_PLANS)) {
  atScale(test)(`fetch of tidecache/http acts like fetch if ${what}`, (t) => {
    const chosen = seedsWith('full', wanted);
    return assertAlike(t, { way: 'tidecache/http', folder: packageFile(''), seeds: chosen });
  });
}
