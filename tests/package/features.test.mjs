/**
 * The minimum browser versions, derived from the JavaScript and WebAssembly features in use.
 *
 * esbuild has already lowered all syntax that is newer than ES2022, so the newest syntax in the
 * table is from ES2022. A feature that is only used behind a `typeof` check or an option is not
 * required, and does not count. The versions are from @mdn/browser-compat-data 8.1.9. Edge has the
 * same version numbers as Chrome.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';

import { checkBlock, checkData } from '../lib/projects/matrix.mjs';
import { makeProject } from '../lib/projects/project.mjs';
import { parseFile, walk } from './lib/syntax.mjs';

const project = await makeProject('features');
const inPackage = (name) => path.join(project, 'node_modules/tidecache', name);

const isPrivate = ({ key }) => key?.type === 'PrivateIdentifier';
const isMethod = (name) => (node) =>
  node.type === 'MemberExpression' && !node.computed && node.property.name === name;
const isOf = (object, name) => (node) => isMethod(name)(node) && node.object.name === object;
const isNew = (name) => (node) => node.type === 'NewExpression' && node.callee.name === name;
const isAssignment = (node) => node.type === 'AssignmentExpression';

/** JavaScript features: name, first Chrome, Firefox and Safari versions, and a syntax matcher. */
const LANGUAGE = [
  ['static blocks in classes', [94, 93, 16.4], (node) => node.type === 'StaticBlock'],
  ['private methods', [84, 90, 15], (node) => node.type === 'MethodDefinition' && isPrivate(node)],
  [
    'private fields',
    [74, 90, 14.1],
    (node) => node.type === 'PropertyDefinition' && isPrivate(node),
  ],
  [
    '`#field in object`',
    [91, 90, 15],
    ({ operator, left }) => operator === 'in' && left.type === 'PrivateIdentifier',
  ],
  ['public fields', [72, 69, 16], (node) => node.type === 'PropertyDefinition'],
  ['`??=`, `&&=`', [85, 79, 14], (node) => isAssignment(node) && /\?\?|&&/.test(node.operator)],
  ['`?.`', [80, 74, 13.1], (node) => node.type === 'ChainExpression'],
  ['`WeakRef`', [84, 79, 14.1], isNew('WeakRef')],
  [
    '`cause` of an error',
    [93, 91, 15],
    (node) => node.type === 'Property' && node.key.name === 'cause' && node.kind === 'init',
  ],
  ['`array.at`', [92, 90, 15.4], isMethod('at')],
  ['`array.findLast`', [97, 104, 15.4], isMethod('findLast')],
  ['`array.toSorted`', [110, 115, 16], isMethod('toSorted')],
  ['`array.with`', [110, 115, 16], isMethod('with')],
  ['`Array.fromAsync`', [121, 115, 16.4], isOf('Array', 'fromAsync')],
  ['`Object.hasOwn`', [93, 92, 15.4], isOf('Object', 'hasOwn')],
  ['`Object.groupBy`', [117, 119, 17.4], isOf('Object', 'groupBy')],
  ['`Promise.withResolvers`', [119, 121, 17.4], isOf('Promise', 'withResolvers')],
  ['`Promise.try`', [128, 134, 18.2], isOf('Promise', 'try')],
  ['`AbortSignal.any`', [116, 124, 17.4], isOf('AbortSignal', 'any')],
  ['`string.isWellFormed`', [111, 119, 16.4], isMethod('isWellFormed')],
];

/** WebAssembly features added after version 1.0, with their names in binaryen. */
const WEBASSEMBLY = [
  ['bulk memory', [75, 79, 15.1], 'BulkMemory', 'BulkMemoryOpt'],
  ['sign extension', [69, 62, 14.1], 'SignExt'],
  ['saturating float to integer', [75, 64, 15.1], 'NontrappingFPToInt'],
  ['exported mutable globals', [69, 62, 13.1], 'MutableGlobals'],
  ['reference types', [96, 79, 15.1], 'ReferenceTypes'],
  ['multiple results', [86, 78, 13.1], 'Multivalue'],
];

/** The minimum versions of Chrome, Firefox and Safari that the README may promise. */
const PROMISED = [96, 93, 16.4];

/** Returns the rows of `LANGUAGE` that a file uses. */
async function languageOf(file) {
  const used = new Set();
  walk(await parseFile(file), (node) => {
    for (const line of LANGUAGE) if (line[2](node)) used.add(line);
  });
  return LANGUAGE.filter((line) => used.has(line));
}

/** Returns the rows of `WEBASSEMBLY` that the module needs to pass validation. */
async function webAssemblyOf(file) {
  const { Features, readBinary } = await silentBinaryen();
  const module = readBinary(await readFile(file));
  const bits = ([, , ...names]) => names.reduce((sum, name) => sum | Features[name], 0);
  const all = WEBASSEMBLY.reduce((sum, line) => sum | bits(line), 0);
  const isValidWith = (features) => {
    module.setFeatures(features);
    return module.validate() === 1;
  };
  assert.ok(isValidWith(all), 'the module needs nothing that the table does not have');
  return WEBASSEMBLY.filter((line) => !isValidWith(all & ~bits(line)));
}

/** Loads binaryen with its error output muted. By default it prints every validation error. */
async function silentBinaryen() {
  const { error } = console;
  console.error = () => undefined;
  try {
    return (await import('binaryen')).default;
  } finally {
    console.error = error;
  }
}

test('the minimum browser versions follow from the features in use', async () => {
  const language = await languageOf(inPackage('index.js'));
  const used = [];
  for (const name of ['core', 'bytes', 'http', 'client']) {
    used.push(...(await webAssemblyOf(inPackage(`${name}.wasm`))));
  }
  const webAssembly = WEBASSEMBLY.filter((line) => used.includes(line));
  const lines = [
    ...language.map(([name, versions]) => [name, 'JavaScript', versions]),
    ...webAssembly.map(([name, versions]) => [name, 'WebAssembly', versions]),
  ];
  const together = PROMISED.map((_, at) => Math.max(...lines.map(([, , since]) => since[at])));
  const rows = lines.map(([name, kind, since]) => [name, kind, ...since.map(String)]);
  checkData('features', ['feature', 'of', 'Chrome', 'Firefox', 'Safari'], rows);
  const [chrome, firefox, safari] = together;
  checkBlock('oldest', () => `Chrome and Edge ${chrome}, Firefox ${firefox} and Safari ${safari}`);
  together.forEach((version, at) => assert.ok(version <= PROMISED[at], `${together}`));
});

test('persist, channel and the distributed cache need no later language features', async () => {
  for (const file of ['persist.js', 'channel.js', 'cluster.js']) {
    const later = (await languageOf(inPackage(file)))
      .filter(([, since]) => since.some((version, at) => version > PROMISED[at]))
      .map(([name]) => name);
    // devalue has a fallback for it, which tests/js/local/extend/older-browsers.test.mjs runs.
    assert.deepEqual(later, ['`string.isWellFormed`'], file);
  }
});

test('a feature is detected where it is used, not where it is only mentioned', async () => {
  const sample = async (text) => {
    const file = path.join(project, 'sample.js');
    await writeFile(file, text);
    return (await languageOf(file)).map(([name]) => name);
  };
  assert.deepEqual(await sample('"WeakRef"; typeof WeakRef; a.b; // static {}'), []);
  assert.deepEqual(await sample('class A { static { new WeakRef(a); } }'), [
    'static blocks in classes',
    '`WeakRef`',
  ]);
  assert.deepEqual(await sample('[a].at(-1); class B { #a() {} }'), [
    'private methods',
    '`array.at`',
  ]);
});
