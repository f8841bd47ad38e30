/**
 * Runs the http-cache-tests suite against one cache and sends the results to the parent process.
 *
 *     node tests/http-conformance/client.mjs CONTESTANT ORIGIN
 *
 * Each module in contestants/ exports its `edition` and `start(origin)`, which resolves with the
 * `fetch` to test, the `base` URL, `stop()`, and optionally `settled()`. `ONLY=id` runs only that
 * test and prints its traffic. If you start the origin by hand, the suite's pauses take real time.
 */
import * as runner from 'http-cache-tests/client/runner.mjs';
import { testResults as results } from 'http-cache-tests/client/test.mjs';
import suite from 'http-cache-tests/tests/index.mjs';

import { letTimePass } from '../lib/wait.mjs';
import { advanceClock, runPaced } from './lib/clock.mjs';

const [name, origin] = process.argv.slice(2);
const { edition, start } = await import(`./contestants/${name}.mjs`);
const { fetch, base, settled, stop } = await start(origin);

const { SUITE_CLOCK } = process.env;
const pass = async (ms) => {
  await settled?.();
  await (SUITE_CLOCK === undefined ? letTimePass(ms) : advanceClock(SUITE_CLOCK, ms));
};
const how = { fetch, isPrivate: edition === 'private', base, pass };
const found = await runPaced({ runner, results }, chosen(process.env.ONLY), how);
await stop();
if (process.send === undefined) console.log(JSON.stringify(found, undefined, 2));
else process.send({ edition, results: found }, () => process.exit(0));

function chosen(only) {
  if (only === undefined) return suite;
  return suite.map((group) => ({
    ...group,
    tests: group.tests.filter(({ id }) => id === only).map((one) => ({ ...one, dump: true })),
  }));
}
