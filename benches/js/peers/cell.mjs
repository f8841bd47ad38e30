/**
 * Measures one case of one contestant, in its own process:
 *
 *     node benches/js/peers/cell.mjs '{"who":"lru-cache","op":"mix","size":1000,...}'
 *
 * Prints a line of JSON: CPU and wall nanoseconds per operation, and counts for the checks.
 */
import { measureSync } from './load.mjs';

const clocks = {
  cpu() {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
  turn: () => new Promise((resolve) => setImmediate(resolve)),
};

console.log(JSON.stringify(await measureSync(JSON.parse(process.argv[2]), clocks)));
