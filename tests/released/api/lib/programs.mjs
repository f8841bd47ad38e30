/**
 * The programs of programs/, compiled against a version of the package and run with it.
 *
 * `tidecache/slim` and `tidecache/http/slim` offer what the entries do that carry their module, so
 * the same programs are written for them by changing the name that they import.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

import { ts } from './typescript.mjs';

import { root } from '../../../lib/releases/packages.mjs';

const source = new URL('../programs/', import.meta.url);

const LIBRARIES = ['es2022', 'esnext.disposable', 'esnext.decorators'];

const COMPILER_OPTIONS = {
  target: ts.ScriptTarget.ES2022,
  lib: LIBRARIES.map((name) => `lib.${name}.d.ts`),
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  moduleDetection: ts.ModuleDetectionKind.Force,
  typeRoots: [path.join(root, 'node_modules/@types')],
  types: ['node'],
  strict: true,
  skipLibCheck: true,
  inlineSourceMap: true,
};

/** Entries without a module, which one they are like, and the programs that are for both. */
const SLIM = {
  'tidecache/slim': { like: 'tidecache', programs: /^cache/ },
  'tidecache/http/slim': { like: 'tidecache/http', programs: /^http/ },
};

/** Returns the programs as they are written: a name and a text each. */
function written() {
  return readdirSync(source).map((name) => {
    return { name: name.replace(/\.ts$/, ''), text: readFileSync(new URL(name, source), 'utf8') };
  });
}

/** Returns all programs, those for entries without a module too. */
export function programs() {
  const files = written();
  const slim = Object.entries(SLIM).flatMap(([entry, { like, programs }]) =>
    files
      .filter(({ name }) => programs.test(name))
      .map(({ name, text }) => ({
        name: `${name}-slim`,
        text: text.replaceAll(`from '${like}';`, `from '${entry}';`),
      })),
  );
  return [...files, ...slim];
}

/**
 * Compiles the programs in a project, in memory; returns the compiler's program and complaints. Those
 * for entries without a module would say the same again: their declarations are the same.
 */
export function check(project) {
  const texts = new Map(
    written().map(({ name, text }) => [path.join(project, `programs/${name}.mts`), text]),
  );
  const program = compile(project, texts);
  const sources = [...texts.keys()].map((name) => program.getSourceFile(name));
  const diagnostics = sources.flatMap((source) => [
    ...program.getSyntacticDiagnostics(source),
    ...program.getSemanticDiagnostics(source),
  ]);
  const complaints = [...program.getOptionsDiagnostics(), ...diagnostics].map((diagnostic) => {
    const { file, start, messageText } = diagnostic;
    const line = file ? file.getLineAndCharacterOfPosition(start).line + 1 : 0;
    const text = ts.flattenDiagnosticMessageText(messageText, ' ');
    return `${path.basename(file?.fileName ?? '')}:${line}: ${text}`;
  });
  return { program, complaints, files: [...texts.keys()] };
}

/** Returns the compiler's program of files in a project. `texts` has their texts by path. */
export function compile(project, texts) {
  return ts.createProgram([...texts.keys()], COMPILER_OPTIONS, hostOf(project, texts));
}

/** Compiles the programs in a project with the newest TypeScript; returns what it prints. */
export function checkWithNewest(project) {
  const folder = mkdtempSync(path.join(project, 'newest-'));
  const files = written().map(({ name, text }) => {
    writeFileSync(path.join(folder, `${name}.mts`), text);
    return `${name}.mts`;
  });
  const compilerOptions = {
    ...COMPILER_OPTIONS,
    target: 'es2022',
    lib: LIBRARIES,
    module: 'nodenext',
    moduleResolution: 'nodenext',
    moduleDetection: 'force',
    noEmit: true,
  };
  writeFileSync(path.join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  const compiler = path.join(root, 'node_modules/typescript-next/bin/tsc');
  const args = [compiler, '--pretty', 'false', '--project', folder];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  rmSync(folder, { recursive: true });
  return { status, output: stdout + stderr };
}

/** The declarations of others, which are the same for all projects. */
const shared = new Map();

function hostOf(project, texts) {
  const host = ts.createCompilerHost(COMPILER_OPTIONS);
  const { fileExists, readFile, getSourceFile } = host;
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  host.fileExists = (name) => texts.has(name) || fileExists(name);
  host.readFile = (name) => texts.get(name) ?? readFile(name);
  host.getSourceFile = (name, options) => {
    if (texts.has(name)) {
      return ts.createSourceFile(name, texts.get(name), options);
    }
    if (name.startsWith(project)) {
      return getSourceFile(name, options);
    }
    shared.set(name, shared.get(name) ?? getSourceFile(name, options));
    return shared.get(name);
  };
  return host;
}

/** Writes a program into a project as JavaScript, and returns the URL by which to import it. */
export function writeProgram(project, { name, text }) {
  const compilerOptions = { ...COMPILER_OPTIONS, module: ts.ModuleKind.ESNext };
  const { outputText } = ts.transpileModule(text, { compilerOptions, fileName: `${name}.ts` });
  const file = path.join(project, 'programs', `${name}.mjs`);
  mkdirSync(path.dirname(file), { recursive: true });
  // Other tests may import it at this moment: it is there whole or not at all.
  writeFileSync(`${file}.${process.pid}`, outputText);
  renameSync(`${file}.${process.pid}`, file);
  return pathToFileURL(file).href;
}
