/**
 * Shows what the package does, as a transcript.
 *
 *     node examples/demo.mjs                            a generated day of a web shop
 *     node examples/demo.mjs --trace FILE               your own request log
 *     node examples/demo.mjs --trace FILE --sizes 100,1000
 *     node examples/demo.mjs --trace FILE --key COLUMN  its number or name, where the likely one is wrong
 *
 * A request log is what a server writes (nginx, Apache, CloudFront), CSV, JSON lines, a key a line, or
 * little-endian u32 ids (*.u32); packed by gzip or zstd, or not. `cargo xtask demo` builds the package
 * and runs this. Needs pkg/.
 */
import { parseArgs } from 'node:util';

import { printTable, sizesOf } from './demo/replay.mjs';
import { playLocalScenes, playResponses } from './demo/scenes.mjs';
import { generateShopDay } from './demo/shop.mjs';
import { readTrace } from './demo/trace.mjs';

const USAGE = 'usage: node examples/demo.mjs [--trace FILE [--key COLUMN]] [--sizes N,N,...]';

/** Returns the options of the command line; throws with the usage when they are not understood. */
function readArguments(args) {
  try {
    const text = { type: 'string' };
    const options = { trace: text, key: text, sizes: text };
    const { values } = parseArgs({ args, options });
    const sizes = values.sizes?.split(',').map(Number);
    if (sizes?.some((size) => !(Number.isInteger(size) && size >= 1))) {
      throw new Error(`--sizes ${values.sizes}: give whole numbers of entries, at least 1`);
    }
    return { ...values, sizes };
  } catch (error) {
    throw new Error(`${error.message}\n${USAGE}`, { cause: error });
  }
}

async function main(args) {
  const { trace, key, sizes } = readArguments(args);
  const input = trace === undefined ? generateShopDay() : await readTrace(trace, key);
  await playLocalScenes(input);
  printTable(input, sizes ?? sizesOf(input));
  await playResponses();
}

try {
  await main(process.argv.slice(2));
} catch (error) {
  console.error(`demo: ${error.message}`);
  process.exitCode = 1;
}
