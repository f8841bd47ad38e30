/**
 * Writes the scores that the last run left in target/http-conformance into docs/conformance.md.
 *
 *     cargo xtask test --only http-conformance && node tests/http-conformance/report.mjs
 */
import { readFile, writeFile } from 'node:fs/promises';

import { inRoot } from '../lib/projects/project.mjs';
import { CAREFUL, CONTESTANTS, CONTROLS } from './lib/contestants.mjs';
import { inTarget } from './lib/origin.mjs';
import { CAUSES } from './reasons.mjs';

const PAGE = inRoot('docs/conformance.md');
const BLOCK = /(?<=<!-- scores -->\n)[^]*(?=<!-- scores:end -->)/;

const fraction = ({ passed, total }) => `${passed}/${total}`;

/** Returns the lines of the table of scores. */
function table(caches) {
  const rows = caches.map(({ title, edition, score: { required, optimal } }) => {
    return `| ${[title, edition, fraction(required), fraction(optimal)].join(' | ')} |`;
  });
  return ['| Cache | Kind | Required | Optimal |', '|---|---|---|---|', ...rows];
}

/** Returns the cause of a failed test; throws if none is known. */
function causeOf({ id, why }) {
  const fits = (pattern) => new RegExp(`^${pattern.replace('*', '.*')}$`).test(id);
  const cause = CAUSES.find(({ tests }) => tests.some(fits));
  if (cause === undefined) throw new Error(`${id} fails (${why}); add its cause to reasons.mjs`);
  return cause;
}

/** Returns a line for each cause of failed tests. */
function losses(caches) {
  const all = caches.flatMap(({ score }) => score.failures).filter(({ kind }) => kind !== 'check');
  const failures = [...new Map(all.map((failure) => [failure.id, failure])).values()];
  return CAUSES.flatMap((cause) => {
    const own = failures.filter((failure) => causeOf(failure) === cause);
    const counts = ['required', 'optimal']
      .map((kind) => `${own.filter((failure) => failure.kind === kind).length} ${kind}`)
      .filter((count) => !count.startsWith('0'));
    const names = cause.tests.map((name) => `\`${name}\``);
    return own.length === 0 ? [] : [`- ${names.join(', ')} (${counts.join(', ')}): ${cause.why}`];
  });
}

// Run the remaining caches, because the test step covers only Tidecache in Node.
const worker = CONTESTANTS.find(({ name }) => name === 'worker');
for (const { run } of [...CONTROLS, worker, CAREFUL]) await run();
const caches = await Promise.all(
  [...CONTROLS, ...CONTESTANTS, CAREFUL].map(async (cache) => ({
    ...cache,
    score: JSON.parse(await readFile(inTarget(`${cache.name}.json`), 'utf8')),
  })),
);
const block = [
  ...table(caches),
  '',
  'At least one of the Tidecache rows fails these tests:',
  '',
  ...losses(caches.filter(({ name }) => name !== 'none' && name !== 'undici')),
  '',
].join('\n');
const page = await readFile(PAGE, 'utf8');
if (!BLOCK.test(page)) throw new Error(`${PAGE} has no block <!-- scores -->`);
await writeFile(
  PAGE,
  page.replace(BLOCK, () => block),
);
console.log(block);
