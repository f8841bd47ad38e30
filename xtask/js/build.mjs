/**
 * Makes the npm package in pkg/ from src/ts and the built WebAssembly modules, and packs it.
 *
 *     node xtask/js/build.mjs        (cargo xtask build calls it; the modules must be there)
 *
 * 1. target/wasm/NAME/inline.js: each module as text, for entries that carry it inside.
 * 2. tsc checks src/ts and writes declarations to target/ts.
 * 3. rollup joins the declarations of each entry into one file; esbuild bundles its code, and what
 *    is of the local caches gets short names (names.mjs) and goes through terser. One file a thing,
 *    so that no bundler, resolver or service worker has to find a second one.
 * 4. The modules, the papers and package.json are put beside them; npm packs the folder.
 */
import { execFile } from 'node:child_process';
import { copyFile, mkdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { build as bundle } from 'esbuild';
import { rollup } from 'rollup';
import { dts } from 'rollup-plugin-dts';
import { minify } from 'terser';

import { packageManifest, readVersion } from './manifest.mjs';
import { writeModuleText, writePackedText } from './module-text.mjs';
import { findOwnNames } from './names.mjs';
import {
  coreIsScript,
  fieldsAreSet,
  markOf,
  moduleComesLater,
  moduleStaysOutside,
  takeVariants,
} from './plugins.mjs';

/**
 * Entries below src/ts/entry with the files that each becomes in pkg/, and whose declarations they
 * have. With `same` the file for `require` is that of another entry, which has the module inside:
 * to `require` a smaller file saves nobody a download. Of the files in `variants` each replaces the
 * one without its last word.
 */
const ENTRIES = [
  { entry: 'default', outputs: ['index.js', 'index.cjs'], types: 'index' },
  { entry: 'workerd', outputs: ['workerd.js'], types: 'index' },
  { entry: 'slim', outputs: ['slim.js', 'slim.cjs'], types: 'index', same: 'index' },
  { entry: 'slim', outputs: ['js.js', 'js.cjs'], types: 'index', hasNoWasm: true },
  { entry: 'bytes', outputs: ['bytes.js', 'bytes.cjs'], types: 'bytes' },
  { entry: 'bytes-workerd', outputs: ['bytes-workerd.js'], types: 'bytes' },
  { entry: 'lru', outputs: ['lru.js', 'lru.cjs'], types: 'lru' },
  { entry: 'lru-workerd', outputs: ['lru-workerd.js'], types: 'lru' },
  { entry: 'cluster', outputs: ['cluster.js', 'cluster.cjs'], types: 'cluster' },
  {
    entry: 'cluster',
    outputs: ['cluster-workerd.js'],
    types: 'cluster',
    variants: ['client-source-workerd', 'node-source-workerd'],
  },
  { entry: 'http', outputs: ['http.js', 'http.cjs'], types: 'http' },
  { entry: 'http', outputs: ['http-browser.js'], variants: ['node-files-none', 'slot-index-none'] },
  {
    entry: 'http',
    outputs: ['http-slim.js', 'http-slim.cjs'],
    types: 'http',
    same: 'http',
    variants: ['http-source-none', 'slot-index-none'],
  },
  {
    entry: 'http-lite',
    outputs: ['http-lite.js', 'http-lite.cjs'],
    types: 'http-lite',
    variants: [
      ...['rules-lite', 'module-lite', 'semantics-lite', 'any-fetch-lite'],
      ...['node-files-none', 'slot-index-none'],
    ],
  },
  {
    entry: 'http',
    outputs: ['http-workerd.js'],
    types: 'http',
    variants: ['http-source-workerd', 'slot-index-none'],
  },
  ...['metrics', 'persist', 'channel', 'nats', 'redis', 'redis-node'].map(inBothFormats),
  ...['register', 'vite'].map(inBothFormats),
  // Adapters are given a cache and hold no module: the same for every runtime.
  ...['apollo', 'fastify', 'hono', 'keyv', 'next', 'unstorage'].map(inBothFormats),
];

function inBothFormats(entry) {
  return { entry, outputs: [`${entry}.js`, `${entry}.cjs`], types: entry };
}

/**
 * The WebAssembly modules by the name of their folder below target/wasm. Packed ones are unpacked by
 * a module of their own; a server makes the others as small as it can. Nobody imports those that are
 * only inside.
 */
const MODULES = [
  { name: 'core' },
  { name: 'bytes' },
  { name: 'http' },
  { name: 'slots', isInside: true },
  { name: 'client', isPacked: true },
  { name: 'node', isPacked: true },
  { name: 'unpack', isSmall: true },
  { name: 'digits', isSmall: true },
];

/** Files that are copied as they are. */
const COPIES = [
  ['packaging/README.md', 'README.md'],
  ['packaging/llms.txt', 'llms.txt'],
  ['CHANGELOG.md', 'CHANGELOG.md'],
  ['LICENSE-MIT', 'LICENSE-MIT'],
  ['LICENSE-APACHE', 'LICENSE-APACHE'],
  ['LICENSE-THIRD-PARTY', 'LICENSE-THIRD-PARTY'],
];

/** Optional peers that an entry imports; whoever takes the entry has them. */
const PEERS = ['@nats-io/nats-core', 'vite'];

/** Entries that Jest's jsdom never loads: what `jsdom-globals.ts` looks for is there. */
const AT_HOME = /browser|workerd|lite|fastify|register|vite/;

/** As small as can be; classes that people see keep their names by themselves (`named`). */
const BUNDLING = {
  bundle: true,
  charset: 'utf8',
  legalComments: 'none',
  logLevel: 'warning',
  minifyIdentifiers: true,
  minifySyntax: true,
  // An uncaught error makes Node print the line it was thrown in.
  lineLimit: 500,
  platform: 'neutral',
  sourcemap: false,
  target: 'es2022',
};

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../..');
const inRoot = (...parts) => path.join(root, ...parts);
const inPackage = (...parts) => inRoot('pkg', ...parts);
const run = promisify(execFile);

/**
 * Returns a module with a custom section `tidecache` that says its version: who brings the module
 * by hand may bring the one of an older package.
 */
async function readStamped(name) {
  const bytes = await readFile(inRoot('target/wasm', name, `${name}.wasm`));
  // The first module is known by its version alone.
  const version = Buffer.from((await readVersion()) + (name === 'core' ? '' : ` ${name}`));
  const title = Buffer.from('tidecache');
  const length = 1 + title.length + version.length;
  if (length > 127) throw new Error('the version is longer than a length of one byte tells');
  return Buffer.concat([bytes, Buffer.from([0, length, title.length]), title, version]);
}

/** Returns a module as its entry carries it: text in double quotes. */
async function readModule({ name, isPacked, isInside, isSmall }) {
  const file = (ending) => readFile(inRoot('target/wasm', name, name + ending));
  if (isSmall) return `"${(await file('.wasm')).toString('base64')}"`;
  const text = isPacked
    ? writePackedText(await file('.lzma'))
    : writeModuleText(isInside ? await file('.wasm') : await readStamped(name));
  // In a page's own script these would end it.
  if (/<\/script|<!--/i.test(text)) throw new Error(`${name}.wasm as text holds an HTML tag`);
  return `"${text}"`;
}

/** Writes a module as a string, with its declaration. */
async function writeInline(module) {
  const script = `export const text =\n  ${await readModule(module)};\n`;
  await writeFile(inRoot('target/wasm', module.name, 'inline.js'), script);
  const declaration = 'export declare const text: string;\n';
  await writeFile(inRoot('target/wasm', module.name, 'inline.d.ts'), declaration);
}

/** Checks src/ts by the project's own options and writes its declarations to target/ts. */
async function checkTypes() {
  const options = {
    extends: path.relative(inRoot('target/xtask'), inRoot('tsconfig.json')),
    compilerOptions: {
      noEmit: false,
      declaration: true,
      declarationMap: false,
      emitDeclarationOnly: true,
      allowImportingTsExtensions: true,
      incremental: false,
      composite: false,
      // As deep as src/ts, so that relative imports of target/wasm hold there too.
      rootDir: inRoot('src/ts'),
      outDir: inRoot('target/ts'),
    },
    include: [inRoot('src/ts/**/*.ts')],
    exclude: [],
  };
  const file = inRoot('target/xtask/tsconfig.build.json');
  await mkdir(path.dirname(file), { recursive: true });
  await writeFile(file, JSON.stringify(options, undefined, 2));
  await rm(inRoot('target/ts'), { recursive: true, force: true });
  const compiler = createRequire(import.meta.url).resolve('typescript/bin/tsc');
  await run(process.execPath, [compiler, '--project', file], { cwd: root }).catch((error) => {
    throw new Error(`tsc:\n${error.stdout}${error.stderr}`);
  });
}

/** The entries that are a whole cache, by the part whose names they may shorten; see names.mjs. */
const WHOLE = {
  local: ['default', 'slim', 'workerd', 'lru', 'lru-workerd', 'bytes', 'bytes-workerd'],
  cluster: ['cluster'],
  http: ['http', 'http-lite'],
};

/** By this Node finds the names of a CommonJS file; it looks like dead code. */
const CJS_NAMES = /0&&\(module\.exports=\{[^}]*\}\);?/;

/** Annotations that no bundler needs. */
const KNOWN_AS_PURE = /\/\* @__PURE__ \*\/ ?(?=new (?:Weak)?(?:Map|Set)\b)/g;

/** Makes a bundle smaller by what esbuild leaves. */
async function minifyMore(code, format) {
  // A function put where it is called from grows that one beyond what V8 inlines: a get of 57 ns
  // instead of 67.
  const compress = {
    ecma: 2022,
    // Gzip likes functions side by side.
    hoist_funs: true,
    inline: 1,
    lhs_constants: false,
    passes: 3,
    reduce_funcs: false,
    // One statement a line: Node shows the line in which an uncaught error was thrown.
    sequences: false,
  };
  const isModule = format === 'esm';
  const { code: small } = await minify(code.replace(KNOWN_AS_PURE, ''), {
    compress,
    ecma: 2022,
    format: {
      comments: false,
      max_line_len: BUNDLING.lineLimit,
      // What bundlers of users may leave out.
      preserve_annotations: true,
      semicolons: false,
      quote_style: 1,
    },
    module: isModule,
    toplevel: true,
  });
  const names = isModule ? undefined : CJS_NAMES.exec(code)?.[0];
  return names === undefined ? small : `${small}\n${names}\n`;
}

/** Writes a script that is the one of another entry; Node finds the names in its last line. */
async function writeSame(output, other) {
  const names = CJS_NAMES.exec(await readFile(inPackage(`${other}.cjs`), 'utf8'))[0];
  await writeFile(inPackage(output), `module.exports=require('./${other}.cjs')\n${names}\n`);
}

/** Bundles an entry's code to one file; `mangleProps` are the names that it may shorten, if any. */
async function bundleCode({ entry, variants = [], hasNoWasm }, output, mangleProps) {
  const format = output.endsWith('.cjs') ? 'cjs' : 'esm';
  await bundle({
    ...BUNDLING,
    absWorkingDir: root,
    entryPoints: [inRoot('src/ts/entry', `${entry}.ts`)],
    external: PEERS,
    format,
    // Without white space esbuild leaves out `@__PURE__`, by which bundlers drop unused modules.
    minifyWhitespace: !WHOLE.http.includes(entry) || format === 'cjs',
    inject: AT_HOME.test(output) ? [] : [inRoot('src/ts/base/jsdom-globals.ts')],
    outfile: inPackage(output),
    // For Node before 20.19 and 22.12, whose `import` finds the names in this note at the end.
    ...(format === 'cjs' && { platform: 'node' }),
    ...(mangleProps && { mangleProps }),
    // Babel's preset for React Native does not know them.
    ...(hasNoWasm && { supported: { 'class-static-blocks': false } }),
    define: { PACKAGE_VERSION: JSON.stringify(await readVersion()) },
    plugins: [
      takeVariants(variants),
      ...(hasNoWasm ? [coreIsScript] : []),
      moduleStaysOutside,
      fieldsAreSet,
      moduleComesLater,
    ],
  });
  let code = await readFile(inPackage(output), 'utf8');
  code = await minifyMore(code, format);
  for (const module of MODULES) {
    const text = await readModule(module);
    const mark = `'${markOf(module.name)}'`;
    if (!code.includes(mark)) continue;
    // At the end: gzip then has one table for the code and one for the texts.
    code = `${code.replace(mark, `$${module.name}`)}\nvar $${module.name}=\n${text};\n`;
  }
  await writeFile(inPackage(output), code);
  // Service workers refuse both of these, and only when the package already is at its users'.
  if (/\bimport\.meta\b|\bimport\s*\(/.test(code)) {
    throw new Error(`pkg/${output} holds import.meta or import()`);
  }
}

/** Joins one entry's declarations. */
async function bundleTypes({ entry, types }) {
  const declarations = await rollup({
    input: inRoot('target/ts/entry', `${entry}.d.ts`),
    plugins: [dts({ tsconfig: inRoot('target/xtask/tsconfig.build.json') })],
    onwarn: (warning) => {
      throw new Error(`${entry}.d.ts: ${warning.message}`);
    },
  });
  // A page's or worker's types alone do not know `AsyncDisposable`.
  const banner = '/// <reference lib="esnext.disposable" />';
  const file = inPackage(`${types}.d.cts`);
  await declarations.write({ file, format: 'es', banner });
  await declarations.close();
  if (/from '\.|import\('\./.test(await readFile(file, 'utf8'))) {
    throw new Error(`${file} still imports a file that is not in the package`);
  }
}

/**
 * Writes the declarations of all entries. Those of a face are in its `.d.cts`, which modules may
 * import as well as scripts; the other files pass them on.
 */
async function writeTypes() {
  const faces = ENTRIES.filter(({ outputs, types }) => outputs.includes(`${types}.cjs`));
  for (const face of faces) await bundleTypes(face);
  for (const { outputs, types } of ENTRIES.filter((entry) => entry.types !== undefined)) {
    for (const output of outputs.filter((name) => name !== `${types}.cjs`)) {
      const file = inPackage(output.replace(/(c?)js$/, 'd.$1ts'));
      await writeFile(file, `export * from './${types}.cjs';\n`);
    }
  }
}

/** Packs pkg/ to target/package/tidecache.tgz and returns the line that sums it up. */
async function pack() {
  const folder = inRoot('target/package');
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  const { stdout } = await run('npm', ['pack', '--json', '--pack-destination', folder], {
    cwd: inPackage(),
  });
  const [packed] = Object.values(JSON.parse(stdout));
  const tarball = path.join(folder, 'tidecache.tgz');
  await rename(path.join(folder, packed.filename), tarball);
  const { size } = await stat(tarball);
  return `${packed.files.length} files, ${size} bytes packed, version ${packed.version}`;
}

/** Does everything in order and prints the summary as its last line. */
async function main() {
  await rm(inPackage(), { recursive: true, force: true });
  await mkdir(inPackage(), { recursive: true });
  // Below target/ `tidecache` is what a test has installed there, not this folder.
  await writeFile(inRoot('target/package.json'), '{ "private": true, "type": "module" }\n');
  for (const module of MODULES) await writeInline(module);
  await checkTypes();
  await writeTypes();
  const ownNames = {};
  for (const part of Object.keys(WHOLE)) {
    // What other entries give a local cache they know by its seams.
    const told = ENTRIES.filter(({ entry }) => part !== 'local' || WHOLE.local.includes(entry));
    const faces = new Set(told.map(({ types }) => types).filter(Boolean));
    const declarations = [...faces].map((types) => inPackage(`${types}.d.cts`));
    ownNames[part] = await findOwnNames(root, declarations, part);
  }
  for (const entry of ENTRIES) {
    const part = Object.keys(WHOLE).find((name) => WHOLE[name].includes(entry.entry));
    for (const output of entry.outputs) {
      const isSame = entry.same !== undefined && output.endsWith('.cjs');
      await (isSame ? writeSame(output, entry.same) : bundleCode(entry, output, ownNames[part]));
    }
  }
  for (const { name, isInside, isSmall } of MODULES) {
    if (isInside || isSmall) continue;
    await writeFile(inPackage(`${name}.wasm`), await readStamped(name));
  }
  for (const [from, to] of COPIES) await copyFile(inRoot(from), inPackage(to));
  await writeFile(inPackage('package.json'), await packageManifest());
  console.log(await pack());
}

await main();
