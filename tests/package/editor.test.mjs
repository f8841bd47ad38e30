/** Editor hovers and completions for a typical program, from TypeScript's language service. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import test from 'node:test';

import ts from 'typescript';

import { inRoot, makeProject } from '../lib/projects/project.mjs';

/**
 * Loading calls, cut off before their `Date` or options argument. For other calls, see
 * `ExpiryDate`.
 */
const CALLS = [
  "getOrSet('a', () => 1, ",
  "getOrSet('a', () => undefined, ",
  "getOrSetEntry('a', () => 1, ",
  "getOrSetEntry('a', () => undefined, ",
  "getOrSetMany(['a'], () => ({}), ",
];
const CACHES = ['local', 'untyped', 'shared'];
const BEGINNINGS = CACHES.flatMap((cache) => CALLS.map((call) => `${cache}.${call}`));

/** Options that are being typed: with a first letter the call has an error, and without it none. */
const UNFINISHED = BEGINNINGS.flatMap((beginning) => [`${beginning}{ t`, `${beginning}{ `]);

const TYPING = `import type { TTLCache } from 'tidecache';
import type { DistributedCache } from 'tidecache/cluster';
declare const local: TTLCache<number>, untyped: TTLCache, shared: DistributedCache<number>;
${UNFINISHED.map((text) => `void ${text} });`).join('\n')}`;

const typical = await readFile(inRoot('tests/package/types/typical.ts'), 'utf8');
const project = await makeProject('editor', { 'typical.mts': typical, 'typing.mts': TYPING });
const [typicalFile, typingFile] = ['typical.mts', 'typing.mts'].map((name) =>
  path.join(project, name).replaceAll('\\', '/'),
);

const service = ts.createLanguageService({
  getScriptFileNames: () => [typicalFile, typingFile],
  getScriptVersion: () => '1',
  getScriptSnapshot: (name) => ts.ScriptSnapshot.fromString(ts.sys.readFile(name) ?? ''),
  getCurrentDirectory: () => project,
  getCompilationSettings: () => ({
    strict: true,
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2022,
    types: [],
  }),
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  fileExists: ts.sys.fileExists,
  readFile: ts.sys.readFile,
});
const checker = service.getProgram().getTypeChecker();
const source = service.getProgram().getSourceFile(typicalFile);

const isOurs = ({ fileName }) => fileName.includes('/node_modules/tidecache/');

/** Whether a type accepts a `Duration`, the only one with strings such as `'30s'`. */
function isDuration(type) {
  const parts = type?.isUnion() ? type.types : [];
  return parts.some(({ texts }) => texts?.at(-1) === 'ms');
}

/** Whether `name` is an option that holds a time, or a called function that takes a `Duration`. */
function takesTime(name) {
  if (ts.isPropertyAssignment(name.parent)) {
    return /Seconds$/.test(name.text) || isDuration(checker.getContextualType(name));
  }
  const callee = ts.isPropertyAccessExpression(name.parent) ? name.parent : name;
  const call = callee.parent;
  const isCalled = ts.isCallExpression(call) && call.expression === callee;
  const parameters = isCalled ? checker.getResolvedSignature(call).parameters : [];
  return parameters.some((parameter) => isDuration(checker.getTypeOfSymbol(parameter)));
}

/** Returns the hovers of the names in `node` that the package declares. */
function hoversIn(node) {
  if (ts.isImportDeclaration(node)) return [];
  if (!ts.isIdentifier(node)) return node.getChildren().flatMap(hoversIn);
  const at = node.getStart();
  if (!service.getDefinitionAtPosition(typicalFile, at)?.some(isOurs)) return [];
  const { documentation, tags = [] } = service.getQuickInfoAtPosition(typicalFile, at);
  const text = ts.displayPartsToString(documentation);
  const notes = tags.filter(({ name }) => name !== 'example');
  const whole = [text, ...notes.map((tag) => ts.displayPartsToString(tag.text))].join(' ');
  const line = source.getLineAndCharacterOfPosition(at).line + 1;
  const hasExample = notes.length < tags.length || text.includes('```');
  return [{ name: node.text, line, text, whole, hasExample, takesTime: takesTime(node) }];
}

const hovers = hoversIn(source);
const placesOf = (list) => list.map(({ name, line }) => `${name} in line ${line}`);

test('the typical program compiles, and uses each method of both caches', () => {
  const diagnostics = service.getSemanticDiagnostics(typicalFile);
  assert.deepEqual(
    diagnostics.map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, ' ')),
    [],
  );
  const unused = source.statements
    .filter(ts.isFunctionDeclaration)
    .flatMap(({ parameters }) => parameters)
    .flatMap((cache) =>
      checker
        .getTypeAtLocation(cache)
        .getProperties()
        .filter(({ name }) => /^(?!preSet|postGet)[a-z]/.test(name))
        .map(({ name }) => `${cache.name.text}.${name}`),
    )
    .filter((member) => !new RegExp(`\\b${member}\\b`).test(typical));
  assert.deepEqual(unused, []);
});

test('each hover has a text that stands alone', () => {
  assert.ok(hovers.length > 150, `${hovers.length} hovers`);
  assert.deepEqual(placesOf(hovers.filter(({ text }) => /^($|The same)/.test(text))), []);
});

test('the hover of each time names its unit', () => {
  const times = hovers.filter((hover) => hover.takesTime);
  assert.ok(times.length > 40, `${times.length} times`);
  const hasUnit = ({ name, whole }) =>
    (name.endsWith('Seconds') ? /\bseconds\b/ : /\bmilliseconds\b/).test(whole);
  assert.deepEqual(placesOf(times.filter((hover) => !hasUnit(hover))), []);
});

test('the hover of each main call has an example', () => {
  const MAIN = /^(set|getOrSet|delete|namespace|withCache|\w+Engine|routeCache|createCache)$/;
  const main = hovers.filter(({ name }) => MAIN.test(name));
  assert.ok(main.length > 15, `${main.length} calls`);
  assert.deepEqual(placesOf(main.filter(({ hasExample }) => !hasExample)), []);
});

test('where a load takes a Date or options, only the options are suggested', () => {
  for (const text of UNFINISHED) {
    const at = TYPING.indexOf(`void ${text} })`) + `void ${text}`.length;
    const names = service.getCompletionsAtPosition(typingFile, at, {}).entries.map((it) => it.name);
    assert.ok(names.includes('ttl'), text);
    assert.deepEqual(
      names.filter((name) => name in Date.prototype),
      [],
      text,
    );
  }
});
