/**
 * The types that TypeScript infers for generic calls, in a release and today. Declarations can
 * accept the same arguments as before and still give a call another type.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import test from 'node:test';

import { releasedProject, todaysProject, VERSIONS } from '../../lib/releases/packages.mjs';
import { ends, since } from '../../lib/releases/releases.mjs';
import { CALLS, PRELUDE } from './lib/generic-calls.mjs';
import { compile } from './lib/programs.mjs';
import { ts } from './lib/typescript.mjs';

/** Returns the types of the calls that compile in a project, as texts by call. */
function inferredIn(project) {
  const file = path.join(project, 'inference.mts');
  const text = PRELUDE + CALLS.map((call) => `await (${call});\n`).join('');
  const program = compile(project, new Map([[file, text]]));
  const source = program.getSourceFile(file);
  assert.equal(program.getSyntacticDiagnostics(source).length, 0);
  const errors = program.getSemanticDiagnostics(source);
  const checker = program.getTypeChecker();
  const types = new Map();
  for (const [at, { pos, end, expression }] of source.statements.slice(-CALLS.length).entries()) {
    if (errors.some(({ start }) => start >= pos && start < end)) continue;
    const type = checker.getTypeAtLocation(expression);
    types.set(CALLS[at], checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation));
  }
  return types;
}

/** Whether a type is the same as before, or has become the more precise type of the loader. */
function isKept(call, before, after) {
  const loaded = /findUser|\.get\(/.test(call) ? 'User | undefined' : 'User';
  return after === before || after === before.replace(/unknown|User \| undefined/, loaded);
}

/**
 * A `ttl` function in these options would not accept the loader's `undefined`. Before 0.2.0, `ttl`
 * could not be a function; see `WIDENED` in corrections.mjs.
 */
const isOfWidenedTtl = (change) =>
  change.includes('findUser, typed<local.WrapOptions<[string], User>>()');

/**
 * Since 0.2.0, this loader needs a type argument in a typed cache. A signature that accepts it
 * rejects the `WIDE_CALLS` of generic-calls.mjs, which compile with the later releases.
 */
const isOfGenericLoader = (change) => /Cache<User>>\(\)\.getOrSet.*=> getJson\(/.test(change);

function changesBetween(earlier, later) {
  return [...earlier]
    .filter(([call, type]) => !isKept(call, type, later.get(call)))
    .map(([call, type]) => `${call} was ${type}, and is ${later.get(call) ?? 'an error'}`);
}

const today = inferredIn(todaysProject());
// 0.9.0 lost some inferred types of 0.8.0, so the last release does not cover all earlier ones.
const versions = new Set([...ends(VERSIONS), '0.8.0', '0.9.0']);
const released = new Map([...versions].map((it) => [it, inferredIn(releasedProject(it))]));

for (const [version, types] of released) {
  test(`a generic call that compiles with ${version} keeps its type`, (t) => {
    t.diagnostic(`${types.size} of ${CALLS.length} calls compile`);
    assert.ok(types.size >= 100, `only ${types.size} calls compile`);
    const isAccepted = (change) =>
      !since('0.2.0').includes(version) && (isOfWidenedTtl(change) || isOfGenericLoader(change));
    const changes = changesBetween(types, today).filter((change) => !isAccepted(change));
    assert.ok(changes.length === 0, changes.join('\n'));
  });
}

test('the comparison finds that withCache of 0.9.0 returns unknown with WrapOptions', () => {
  const changes = changesBetween(released.get('0.8.0'), released.get('0.9.0'));
  assert.match(
    changes.join('\n'),
    /loadUser, typed<local.WrapOptions<.* and is Wrapped<.*unknown>/,
  );
});
