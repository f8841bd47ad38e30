/**
 * Prints the conformance score of each named cache, and the tests that it fails.
 *
 *     node tests/http-conformance/score.mjs [NAME...]        private, proxy and worker by default
 *
 * To run the suite's newer edition, which is not on npm, replace node_modules/http-cache-tests with
 * a clone of its repository, and install the clone's dependencies.
 */
import { CAREFUL, CONTESTANTS, CONTROLS } from './lib/contestants.mjs';

const names = process.argv.length > 2 ? process.argv.slice(2) : ['private', 'proxy', 'worker'];
const fraction = ({ passed, total }) => `${passed}/${total}`;

for (const name of names) {
  const contestant = [...CONTROLS, ...CONTESTANTS, CAREFUL].find((one) => one.name === name);
  if (contestant === undefined) throw new Error(`there is no contestant ${name}`);
  const { required, optimal, executed, failures } = await contestant.run();
  const sums = `required ${fraction(required)}, optimal ${fraction(optimal)}`;
  console.log(`${contestant.title}: ${sums}, executed ${executed}`);
  const lost = failures.filter(({ kind }) => kind !== 'check');
  for (const { kind, id, why } of lost) console.log(`  ${kind} ${id}: ${why}`);
}
