/** Runs one row of recovery.test.mjs, which is its argument as JSON, and prints the result. */
import process from 'node:process';

import { simulate } from '../../lib/pressure/simulation.mjs';
import { loadReleased, loadToday } from '../../lib/releases/releases.mjs';
import { WAYS } from './recovery-ways.mjs';

const { way, settings, release, ...scenario } = JSON.parse(process.argv[2]);
const load = (entry) => (release ? loadReleased(release, entry) : loadToday(entry));
const result = await simulate(WAYS[way](load, settings), scenario);
process.stdout.write(JSON.stringify(result), () => process.exit());
