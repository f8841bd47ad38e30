/**
 * One program with one cache, in a process of its own. Prints a line of JSON.
 *
 *     node benches/js/programs-cell.mjs '{"entry":"lru-cache","program":"alone","kind":"id","size":1000}'
 */
import { runProgram } from './programs-load.mjs';

const clocks = {
  cpu() {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
  turn: () => new Promise((resolve) => setImmediate(resolve)),
};

console.log(JSON.stringify(await runProgram(JSON.parse(process.argv[2]), clocks)));
