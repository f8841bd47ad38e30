/**
 * Runs one program of load.mjs with one cache, in its own process. Prints a line of JSON.
 *
 *     node benches/js/sync/cell.mjs '{"entry":"lru-cache","program":"alone","kind":"id","size":1000}'
 */
import { clocks } from '../lib/clocks.mjs';
import { runProgram } from './load.mjs';

console.log(JSON.stringify(await runProgram(JSON.parse(process.argv[2]), clocks)));
