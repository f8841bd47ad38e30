/** Benchmarks the response cache in Node: CPU time per hit and per decision, and byte hit ratio. */
import { fileURLToPath } from 'node:url';

import { versionsOf } from '../lib/machine.mjs';
import { figure, printHead, printTable } from '../lib/report.mjs';
import { runNode } from '../lib/rounds.mjs';
import { byteHitRatios } from './bytes.mjs';

const ABOUT = `Microseconds of CPU time (decision.mjs), and the requested bytes that a cache of 3 % of all bytes
had (bytes.mjs).`;

/** Measures the response cache and returns the report. */
export async function runHttp({ rounds, environment }) {
  const script = fileURLToPath(new URL('decision.mjs', import.meta.url));
  const us = await runNode(script, { rounds }, environment);
  const bytes = await byteHitRatios({ seed: 1, policies: ['frecency'] }, 0.03);
  printHead('http', ABOUT);
  const row = (what, own, name, other) => [what, figure(own), `${name}: ${figure(other)}`];
  const rows = [
    row('a hit of 10 kB from memory, µs', us.hit, 'undici', us.undiciHit),
    row('deciding whether it is fresh, µs', us.decision, 'http-cache-semantics', us.keptPolicy),
    row('requested bytes that are hit, %', bytes.frecency, 'lru-cache', bytes['lru-cache']),
  ];
  return {
    tables: [printTable(['', 'Tidecache', 'Other'], rows)],
    versions: versionsOf(['undici', 'http-cache-semantics', 'lru-cache']),
  };
}
