/** Runs one row of recovery.soak.test.mjs, which is its argument as JSON, and prints the result. */
import process from 'node:process';

import { simulateRefill } from '../../lib/pressure/refill.mjs';
import { simulate } from '../../lib/pressure/simulation.mjs';
import { loadToday } from '../../lib/releases/releases.mjs';
import { BACKENDS } from './recovery-backends.mjs';
import { WAYS } from './recovery-ways.mjs';

const { way, backend, settings, ...scenario } = JSON.parse(process.argv[2]);
const result = await (backend === undefined
  ? simulate(WAYS[way](loadToday, settings), scenario)
  : simulateRefill(() => BACKENDS[backend](loadToday), { ...scenario, settings }));
process.stdout.write(JSON.stringify(result), () => process.exit());
