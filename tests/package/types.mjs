/**
 * Type-checks users' code against the packed declarations and looks for missing comments.
 *
 *     node tests/package/types.mjs
 *
 * The files of types/ are checked by the oldest TypeScript we support and by the
 * newest, with the types of a page, of a worker and of Node alone, as a module, as CommonJS and
 * for a bundler; with `skipLibCheck` off, so our declarations are checked too.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import ts from 'typescript';

import { inRoot, makeProject, run, write } from '../lib/projects/project.mjs';
import { versionOf } from '../lib/projects/runtimes.mjs';
import { longer } from '../lib/random.mjs';

const COMPILERS = { typescript: checkByOldest, 'typescript-next': checkByNewest };
const PLATFORMS = {
  page: { lib: ['ES2022', 'DOM'], types: [] },
  worker: { lib: ['ES2022', 'WebWorker'], types: [] },
  node: { lib: ['ES2022'], types: ['node'] },
};
/** The fixtures in types/: user code for the entry points of the package. */
const FIXTURES = [
  'inference',
  'loading',
  'adapters',
  'cluster',
  'cluster-lite',
  'http',
  'lru',
  'offline',
  'persist',
  'undici',
];
const LOADERS = {
  node: {
    module: 'NodeNext',
    files: [...FIXTURES.flatMap((name) => [`${name}.mts`, `${name}.cts`]), 'required.cts'],
  },
  bundler: {
    module: 'ESNext',
    moduleResolution: 'Bundler',
    files: FIXTURES.map((name) => `${name}.ts`),
  },
  'older decorators': {
    module: 'ESNext',
    moduleResolution: 'Bundler',
    experimentalDecorators: true,
    files: ['legacy.ts'],
  },
};

/** The loaders that each platform is used with. `cargo xtask soak seeds` checks all pairs. */
const USUAL = { page: ['bundler', 'older decorators'], worker: ['bundler'], node: ['node'] };

/** A fixture with TypeScript's `import = require`. It also assigns one cache class to another. */
const REQUIRED = `import tidecache = require('tidecache');
const cache: tidecache.TTLCache<number> = new tidecache.TTLLRUCache<number>({ maxSize: 1 });
export const value: Promise<number | undefined> = cache.get('a');
`;

/** Type-checks one combination, and resolves with the compiler's errors. */
async function check(project, { compiler, platform, loader }) {
  const { files, ...resolution } = LOADERS[loader];
  const all = ['same.d.ts', ...files];
  const name = `tsconfig.${platform}.${loader.replace(' ', '-')}.json`;
  const compilerOptions = {
    ...PLATFORMS[platform],
    ...resolution,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    noImplicitOverride: true,
    noUncheckedIndexedAccess: true,
    skipDefaultLibCheck: true,
    skipLibCheck: false,
    strict: true,
    target: 'ES2022',
  };
  await write(project, { [name]: JSON.stringify({ compilerOptions, files: all }) });
  return COMPILERS[compiler](project, name);
}

function checkByNewest(project, name) {
  const program = inRoot('node_modules/typescript-next/bin/tsc');
  const args = [program, '--pretty', 'false', '--project', name];
  return run(process.execPath, args, { cwd: project }).then(
    () => undefined,
    (error) => error.message,
  );
}

/** The declarations of platforms and of other packages, which all combinations share. */
const parsed = new Map();

/** Checks the files of the project, our package among them, in this process. */
function checkByOldest(project, name) {
  const { config } = ts.readConfigFile(path.join(project, name), ts.sys.readFile);
  const { options, fileNames, errors } = ts.parseJsonConfigFileContent(config, ts.sys, project);
  const host = ts.createCompilerHost(options);
  const { getSourceFile } = host;
  host.getCurrentDirectory = () => project;
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseForTypeErrors;
  host.getSourceFile = (file, how) => {
    if (file.startsWith(project)) return getSourceFile(file, how);
    const key = `${file} ${how.impliedNodeFormat}`;
    if (!parsed.has(key)) parsed.set(key, getSourceFile(file, how));
    return parsed.get(key);
  };
  const program = ts.createProgram(fileNames, options, host);
  const ours = program.getSourceFiles().filter(({ fileName }) => fileName.startsWith(project));
  const diagnostics = [
    ...errors,
    ...ours.flatMap((file) => ts.getPreEmitDiagnostics(program, file)),
  ];
  return ts.formatDiagnostics(ts.sortAndDeduplicateDiagnostics(diagnostics), host) || undefined;
}

/** Returns the names of exports, and of members of exports, that have no doc comment. */
function undocumented(program, file) {
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const isOurs = (declaration) => declaration.getSourceFile() === source;
  const hasComment = (symbol) =>
    symbol.declarations.some((one) => ts.getJSDocCommentsAndTags(one).length > 0);
  const missing = [];
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(source))) {
    const symbol =
      exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (!hasComment(symbol)) missing.push(exported.name);
    for (const member of membersOf(checker, symbol)) {
      const isPublic = member.declarations?.every(isOurs) && !/#|^__@#|prototype/.test(member.name);
      if (isPublic && !hasComment(member)) missing.push(`${exported.name}.${member.name}`);
    }
  }
  return missing;
}

/** Returns the own methods, properties and accessors of a class, an interface or a constant. */
function membersOf(checker, symbol) {
  const own = [...(symbol.members?.values() ?? []), ...(symbol.exports?.values() ?? [])];
  const { valueDeclaration } = symbol;
  if (valueDeclaration !== undefined && ts.isVariableDeclaration(valueDeclaration)) {
    own.push(...checker.getTypeOfSymbol(symbol).getProperties());
  }
  const kinds = ts.SymbolFlags.Method | ts.SymbolFlags.Property | ts.SymbolFlags.Accessor;
  return own.filter(({ flags }) => flags & kinds);
}

/** Runs all checks, and exits with code 1 if any of them fails. */
async function main() {
  const copies = {};
  for (const name of [...FIXTURES, 'legacy']) {
    const fixture = await readFile(inRoot(`tests/package/types/${name}.ts`), 'utf8');
    for (const extension of ['ts', 'mts', 'cts']) copies[`${name}.${extension}`] = fixture;
  }
  copies['same.d.ts'] = await readFile(inRoot('tests/package/types/same.d.ts'), 'utf8');
  const project = await makeProject('types', { ...copies, 'required.cts': REQUIRED });
  const combinations = Object.keys(COMPILERS).flatMap((compiler) =>
    Object.keys(PLATFORMS).flatMap((platform) =>
      longer(USUAL[platform], Object.keys(LOADERS)).map((loader) => ({
        compiler,
        platform,
        loader,
      })),
    ),
  );
  let failed = 0;
  for (const next of combinations) {
    const complaint = await check(project, next);
    const { compiler, platform, loader } = next;
    const title = `TypeScript ${versionOf(compiler)}, types of ${platform}, for ${loader}`;
    console.log(`${complaint === undefined ? 'ok    ' : 'FAILED'} ${title}`);
    if (complaint !== undefined) console.log(complaint);
    failed += complaint === undefined ? 0 : 1;
  }
  const entries = [
    'index.d.cts',
    'cluster.d.cts',
    'cluster-lite.d.cts',
    'http.d.cts',
    'persist.d.cts',
    'channel.d.cts',
    'nats.d.cts',
    'redis.d.cts',
    'redis-node.d.cts',
    'engine.d.cts',
    'sqlite.d.cts',
    'postgres.d.cts',
    'http-lite.d.cts',
    'register.d.cts',
    'vite.d.cts',
  ].map((file) => path.join(project, 'node_modules/tidecache', file));
  const program = ts.createProgram(entries, { skipLibCheck: true });
  const missing = entries.flatMap((file) => undocumented(program, file));
  console.log(
    missing.length === 0
      ? 'ok     every export and every member has a doc comment'
      : `FAILED without a doc comment: ${missing.join(', ')}`,
  );
  process.exitCode = failed + missing.length === 0 ? 0 : 1;
}

await main();
