/**
 * Finds the parts of one version's type declarations that another version lacks.
 *
 * All pairs of files are compared in one TypeScript program. Each pair has a file with the older
 * declarations (`was`) and one with the newer (`is`). For every named type, the `was` file gets an
 * alias that refers to both versions with the same type parameters. These aliases are the "bridge".
 */
import path from 'node:path';

import { ts } from './typescript.mjs';

import { Walk } from './compare.mjs';
import { normalize } from './normal.mjs';

const OPTIONS = {
  target: ts.ScriptTarget.ES2022,
  lib: [
    'lib.es2022.d.ts',
    'lib.esnext.disposable.d.ts',
    'lib.esnext.decorators.d.ts',
    'lib.dom.d.ts',
  ],
  module: ts.ModuleKind.ESNext,
  moduleResolution: ts.ModuleResolutionKind.Bundler,
  types: [],
  strict: true,
  noEmit: true,
};
const PARSING = {
  languageVersion: OPTIONS.target,
  jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
};
const VIRTUAL = '/compared/';

const libraries = new Map();

/** Compares pairs of declaration files, `{ was, is }` as text; returns the findings of each. */
export function compare(pairs) {
  const files = new Map();
  const compared = pairs.map(({ was, is }, index) => {
    const [before, now] = [normalize(was), normalize(is)];
    const bridge = bridgeOf(before, now, index);
    const lines = before.text.split('\n').length;
    files.set(`${VIRTUAL}was${index}.ts`, [before.text, ...bridge].join('\n'));
    files.set(`${VIRTUAL}is${index}.ts`, now.text);
    return { before, now, index, lines, bridge };
  });
  const program = ts.createProgram([...files.keys()], OPTIONS, hostOf(files));
  return compared.map((pair) => findingsOf(program, pair));
}

/** Returns the aliases that refer to both versions of each type, with the older type parameters. */
function bridgeOf(before, now, index) {
  const lines = [`import type * as Is$ from './is${index}';`];
  for (const [name, parameters] of before.named) {
    if (now.named.has(name)) {
      const generic = parameters.length > 0 ? `<${parameters.join(', ')}>` : '';
      const names = parameters.map((parameter) => parameter.match(/^\w+/)[0]);
      const given = names.length > 0 ? `<${names.join(', ')}>` : '';
      lines.push(`export type Both$${name}${generic} = [${name}${given}, Is$.${name}${given}];`);
      if (names.length > 0 && parameters.every((parameter) => parameter.includes(' = '))) {
        lines.push(`export type Bare$${name} = Is$.${name};`);
      }
    }
  }
  return lines;
}

function hostOf(files) {
  const folder = path.dirname(ts.getDefaultLibFilePath(OPTIONS));
  const readLibrary = (name) => {
    if (!libraries.has(name)) {
      const text = ts.sys.readFile(name);
      const source = text && ts.createSourceFile(name, text, PARSING);
      libraries.set(name, source);
    }
    return libraries.get(name);
  };
  return {
    fileExists: (name) => files.has(name) || (name.startsWith(folder) && ts.sys.fileExists(name)),
    readFile: (name) => files.get(name),
    getSourceFile: (name) =>
      files.has(name) ? ts.createSourceFile(name, files.get(name), PARSING) : readLibrary(name),
    getDefaultLibFileName: () => path.join(folder, 'lib.d.ts'),
    getDefaultLibLocation: () => folder,
    getCurrentDirectory: () => VIRTUAL,
    getCanonicalFileName: (name) => name,
    useCaseSensitiveFileNames: () => true,
    getNewLine: () => '\n',
    writeFile() {},
  };
}

/** Returns the differences that break programs written for the older declarations. */
function findingsOf(program, { before, now, index, lines, bridge }) {
  const checker = program.getTypeChecker();
  const [was, is] = ['was', 'is'].map((name) =>
    program.getSourceFile(`${VIRTUAL}${name}${index}.ts`),
  );
  const misnamed = misnamedIn(program, { was, is, lines, bridge });
  const exportsOf = (file) => {
    const symbols = checker.getExportsOfModule(checker.getSymbolAtLocation(file));
    return new Map(symbols.map((symbol) => [symbol.name, symbol]));
  };
  const [older, newer] = [exportsOf(was), exportsOf(is)];
  const named = (name) => {
    const both = misnamed.has(name) ? undefined : older.get(`Both$${name}`);
    return both && checker.getTypeArguments(checker.getDeclaredTypeOfSymbol(both));
  };
  const isLibrary = ({ declarations }) =>
    declarations?.every((one) => !one.getSourceFile().fileName.startsWith(VIRTUAL)) ?? false;
  const walk = new Walk({ checker, named, isLibrary });
  const typeOf = (symbol) => symbol && checker.getTypeOfSymbol(symbol);
  for (const name of before.exports) {
    visitExport(walk, {
      name,
      before,
      now,
      was: typeOf(older.get(name)),
      is: typeOf(newer.get(name)),
    });
  }
  for (const name of misnamed) {
    const label = `type ${name.replace(/\$.*/, '')}`;
    walk.findings.push({ kind: 'misnamed', label, type: before.named.get(name).join(', ') });
  }
  visitUnseen(walk, before);
  return walk.findings.length > 0 ? walk.findings : walk.unexplained;
}

/**
 * Returns the types that can no longer be referenced as before. They are those with a compiler
 * error in the bridge, which starts after `lines` lines.
 */
function misnamedIn(program, { was, is, lines, bridge }) {
  const diagnostics = [was, is].flatMap((source) => program.getSemanticDiagnostics(source));
  const names = diagnostics.map(({ start, messageText, file }) => {
    const line = file.getLineAndCharacterOfPosition(start).line - lines;
    if (file === is || line < 0) {
      const text = ts.flattenDiagnosticMessageText(messageText, '\n');
      throw new Error(`declarations that do not compile by themselves cannot be compared: ${text}`);
    }
    return bridge[line].match(/B(?:oth|are)\$([\w$]+)/)[1];
  });
  return new Set(names);
}

/** Returns the kind of an export. An export without a value is a type. */
function kindOf({ classes, values }, name) {
  if (classes.has(name)) {
    return 'class';
  }
  return values.get(name) ?? 'type';
}

const WORDS = { class: 'class ', call: '', constant: 'constant ', type: 'type ' };

function visitExport(walk, { name, before, now, was, is }) {
  const what = kindOf(before, name);
  const label = `${WORDS[what]}${name}`;
  const isGone = !now.exports.has(name) || (what !== 'type' && kindOf(now, name) === 'type');
  if (isGone) {
    walk.findings.push({ kind: 'gone', what, label, declaration: name });
  } else if (what === 'class') {
    const kinds = ancestorsOf(before, name).filter((one) => !ancestorsOf(now, name).includes(one));
    walk.findings.push(
      ...kinds.map((kind) => ({ kind: 'gone', what: 'kind', label: `${label} extends ${kind}` })),
    );
    const at = { owner: name, label, isInherited: inheritedBy(name, before) };
    walk.visit(was, is, { ...at, use: 'get', blame: true });
    walk.visitNamed(`${name}$Members`, { ...at, use: 'get' });
    walk.visitNamed(`${name}$Hooks`, { ...at, use: 'give', what: 'hook' });
  } else if (what !== 'type') {
    const at = { use: 'get', label: name, caller: `${name}()`, blame: true };
    walk.visit(was, is, what === 'call' ? at : { ...at, owner: name });
  }
}

/** Returns the exported classes that a class extends. */
function ancestorsOf({ classes, exports }, name) {
  const base = classes.get(name);
  return base === undefined
    ? []
    : [...(exports.has(base) ? [base] : []), ...ancestorsOf({ classes, exports }, base)];
}

/** Returns a test for members inherited from another exported class, where they are compared. */
function inheritedBy(name, { exports, classes }) {
  const own = [name];
  while (classes.has(classes.get(own.at(-1))) && !exports.has(classes.get(own.at(-1)))) {
    own.push(classes.get(own.at(-1)));
  }
  return ({ declarations }) => {
    const [owner, part] = (declarations?.[0].parent.name?.text ?? '').split('$');
    return part !== undefined && !own.includes(owner);
  };
}

/** Compares the exported types that no function in the file accepts or returns. */
function visitUnseen(walk, { exports, named, values, classes }) {
  for (const name of exports) {
    if (named.has(name) && !values.has(name) && !classes.has(name) && !walk.hasSeen(name)) {
      const at = { label: `type ${name}`, caller: `type ${name}` };
      // A union of literals must keep every member. Any other type is checked as an output.
      walk.visitNamed(name, { ...at, use: walk.isList(name) ? 'give' : 'get' });
    }
  }
}
