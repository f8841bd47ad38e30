/** The examples of the manual that are marked `no-run`, for tests that have what they need. */
import { readFile } from 'node:fs/promises';

import { inRoot } from '../projects/project.mjs';
import { examplesOf, withChecks } from './examples.mjs';

const EXPECT = JSON.stringify(new URL('expect.mjs', import.meta.url).href);

/** Returns those of a page below docs/, as `{ line, reason, code }`. */
export async function unrunExamples(page) {
  const all = examplesOf(await readFile(inRoot('docs', page), 'utf8'));
  return all.filter(({ reason }) => reason !== undefined);
}

/** The same as modules for Node, which check the results that their comments state. */
export async function exampleModules(page) {
  return (await unrunExamples(page)).map((example) => ({
    ...example,
    code: `import { expectThrow, expectValue } from ${EXPECT};\n${withChecks(example.code, 'js')}`,
  }));
}
