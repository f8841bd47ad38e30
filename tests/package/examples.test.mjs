/** Tests the checker of the documentation's examples, including examples that it must reject. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { examplesOf, withChecks } from '../lib/manual/examples.mjs';
import { expectThrow, expectValue } from '../lib/manual/expect.mjs';

const fence = '```';

/** Runs an example, and checks the results that its comments claim. */
async function runs(code) {
  const body = withChecks(code, 'js');
  const names = ['expectValue', 'expectThrow'];
  const run = new Function(...names, `return (async () => {${body}\n})();`);
  await run(expectValue, expectThrow);
}

test('examplesOf finds code blocks, and requires a reason after no-run', () => {
  const text = [
    `${fence}js\na();\n${fence}`,
    `${fence}js no-run needs a page\nb();\n${fence}`,
    `${fence}sh\nc\n${fence}`,
    `<!-- setup: const d = 1; -->\n${fence}ts\ne(d);\n${fence}`,
    `${fence}ts continued\nf();\n${fence}`,
  ].join('\n\n');
  assert.deepEqual(examplesOf(text), [
    { line: 1, language: 'js', code: 'a();\n', reason: undefined },
    { line: 5, language: 'js', code: 'b();\n', reason: 'needs a page' },
    { line: 14, language: 'ts', code: ' const d = 1; \ne(d);\nf();\n', reason: undefined },
  ]);
  assert.throws(() => examplesOf(`${fence}js no-run\na();\n${fence}`), /needs a reason/);
  assert.throws(() => examplesOf(`${fence}js norun\na();\n${fence}`), /neither/);
});

test('an example passes if its value matches the claim, as parsed or printed', async () => {
  await runs('1 + 1; // => 2');
  await runs('const a = { b: [1] }; // => { b: [1] }');
  await runs("console.log(await 'c'); // => 'c'");
  await runs("new Map([['d', 1]]); // => Map(1) { 'd' => 1 }");
  await runs('const e = () => {\n  undefined; // => undefined\n};\ne();');
});

test('an example fails if its value differs from the claim', async () => {
  await assert.rejects(runs('1 + 1; // => 3'), /gives 2, and the text says 3/);
  await assert.rejects(runs("const a = '1'; // => 1"), /gives '1'/);
  await assert.rejects(runs('console.log({ a: 1 }); // => { a: 1, b: 2 }'), /gives \{ a: 1 \}/);
  assert.throws(() => withChecks('// => 1', 'js'), /no statement/);
});

test('an example with "throws" passes only if it throws that error', async () => {
  const fail = 'const f = async () => null.a;\n';
  await runs(`${fail}await f(); // => throws TypeError`);
  await assert.rejects(runs(`${fail}await f(); // => throws RangeError`), /throws TypeError/);
  await assert.rejects(runs('1; // => throws TypeError'), /throws nothing/);
});
