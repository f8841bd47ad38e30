/**
 * Finds the names of properties that only the code of a bundle knows, so that it may shorten them.
 * `tidecache` is 0.9 kB smaller for it, `tidecache/http` and `tidecache/cluster` 0.4 each (gzip).
 *
 * Such a name is that of a class member or of a property that src/ts gives an object, and is none of
 * these: a name in the published declarations, in a declaration of a platform (the ECMAScript, DOM
 * and worker libraries of TypeScript, Node's types), in the glue of a module, in a file that is a
 * seam between bundles, or in a string. Names in interfaces alone stay too: they say what others
 * have. What is left could only be reached by code that no declaration tells of.
 */
import { readdir, readFile } from 'node:fs/promises';
import path from 'node:path';

import ts from 'typescript';

/**
 * Files by which bundles know one another or a runtime, or what another build has written: all their
 * names stay.
 */
const SEAMS = ['counts', 'extension', 'key-index', 'storage'];
/**
 * Names that platforms have as well, and that the local caches ask of their own objects alone: who
 * adds one has looked at every place that reads it, in the tests, too.
 */
const COMMON = [
  ...['back', 'begin', 'board', 'callbacks', 'check', 'config', 'core', 'entry', 'extensions'],
  ...['fail', 'finish', 'held', 'index', 'insert', 'inside', 'log', 'mask', 'pairs', 'passed'],
  ...['policy', 'ready', 'records', 'region', 'seed', 'shared', 'span', 'store'],
  ...['stored', 'table', 'turn', 'use', 'wait', 'waiting', 'watch', 'window'],
  // Of extensions, which have them in their own files.
  ...['created', 'ifError', 'slide', 'whileRevalidate'],
];
/** The rooms of src/ts that the local caches are made of; the other parts have one each. */
const LOCAL = ['base', 'wasm', 'slots', 'store', 'cache'];
/** The parts by name, with their seams, and what is in their bundles. */
const PARTS = {
  local: { modules: ['core'], libraries: [], seams: [] },
  cluster: {
    modules: ['client', 'node'],
    libraries: ['devalue/src'],
    seams: [
      'backend',
      'calls',
      'engine',
      'link-port',
      'node-events',
      'node-fetch',
      'node-http',
      'node-listen',
      'node-port',
      'node-server',
      'node-socket',
      'platform',
      'unpack',
    ],
  },
  http: {
    modules: ['http', 'slots'],
    libraries: [],
    seams: ['journal', 'record', 'removal', 'response-store', 'rule-types', 'tab-sync'],
  },
};
/** Shorter names are not worth the list. */
const LENGTH_MIN = 3;

/** Calls `see` with each node of a file's tree. */
async function walk(file, see) {
  const text = await readFile(file, 'utf8');
  const visit = (node) => {
    see(node);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true));
}

/** Returns the files of a folder, and of those in it, whose name ends in `end`. */
async function filesIn(folder, end) {
  const names = await readdir(folder, { recursive: true });
  return names.filter((name) => name.endsWith(end)).map((name) => path.join(folder, name));
}

/** What keeps a name as it is: whatever is called so, and every text. */
const STRICT = { isName: ts.isIdentifier, isText: ts.isStringLiteralLike };

/** The same without parameters, labels of tuples and texts in types: none is there when code runs. */
const LOOSE = {
  isName(node) {
    const { parent } = node;
    const isLabel = parent && (ts.isParameter(parent) || ts.isNamedTupleMember(parent));
    return ts.isIdentifier(node) && !(isLabel && parent.name === node);
  },
  isText: (node) => ts.isStringLiteralLike(node) && !ts.isLiteralTypeNode(node.parent),
};

/** Adds a file's own names to `own`, and to `known` those that stay because of it. */
async function addOwn(file, own, known, { isName, isText }, seams = SEAMS) {
  const isSeam = seams.includes(path.basename(file, '.ts'));
  await walk(file, (node) => {
    const isMember = ts.isClassElement(node) || ts.isObjectLiteralElementLike(node);
    if (isMember && node.name !== undefined && ts.isIdentifier(node.name)) own.add(node.name.text);
    if (isText(node) || (isSeam && isName(node))) known.add(node.text);
  });
}

/**
 * Returns a pattern of the names that bundles of one part of `root` may shorten. `declarations` are
 * the published ones of whatever has to do with that part.
 */
export async function findOwnNames(root, declarations, part) {
  const { modules: glue, libraries: inside, seams } = PARTS[part];
  const modules = path.join(root, 'node_modules');
  const libraries = await filesIn(path.join(modules, 'typescript/lib'), '.d.ts');
  const platforms = [
    ...libraries.filter((file) => /^lib\.(es|dom|webworker|decorators)/.test(path.basename(file))),
    ...(await filesIn(path.join(modules, '@types/node'), '.d.ts')),
  ];
  const outside = [
    ...declarations,
    // The latter also tells what Rust reads of objects.
    ...glue.flatMap((name) => {
      const file = path.join(root, 'target/wasm', name, name);
      return [`${file}.js`, `${file}.d.ts`];
    }),
  ];
  const own = new Set();
  // Tests read the latter: whether watches are left, and the stamps of uses.
  const known = new Set(['constructor', 'slots', 'stamp', 'watches']);
  // Objects of the other parts also come from Rust, and from other threads and tabs.
  const kept = part === 'local' ? LOOSE : STRICT;
  for (const file of platforms) {
    await walk(file, (node) => kept.isName(node) && known.add(node.text));
  }
  for (const file of outside) {
    await walk(file, (node) => kept.isName(node) && known.add(node.text));
  }
  const folder = path.join(root, 'src/ts');
  for (const room of LOCAL) {
    for (const file of await filesIn(path.join(folder, room), '.ts')) {
      await addOwn(file, own, known, kept);
    }
  }
  for (const file of part === 'local' ? [] : await filesIn(path.join(folder, part), '.ts')) {
    await addOwn(file, own, known, kept, seams);
  }
  for (const library of inside) {
    const files = await filesIn(path.join(modules, library), '.js');
    for (const file of files.filter((name) => !name.endsWith('.test.js'))) {
      await addOwn(file, own, known, kept);
    }
  }
  const isOwn = (name) => !known.has(name) || (part === 'local' && COMMON.includes(name));
  const names = [...own].filter((name) => isOwn(name) && name.length >= LENGTH_MIN);
  return new RegExp(`^(?:${names.sort().join('|')})$`);
}
