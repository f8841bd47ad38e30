/**
 * One program with one cache, in a process of its own. Prints a line of JSON.
 *
 *     node benches/js/programs-cell.mjs '{"entry":"lru-cache","program":"alone","kind":"id","size":1000}'
 */
import { clocks } from './clocks.mjs';
import { runProgram } from './programs-load.mjs';

console.log(JSON.stringify(await runProgram(JSON.parse(process.argv[2]), clocks)));
