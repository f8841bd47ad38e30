/**
 * Builds the playground in www/dist, using the package in pkg/. Vite bundles the page, and then the
 * service worker with its list of files to precache.
 *
 * The last line of output has the sizes. The first load is index.html with its static imports.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { cp, rm } from 'node:fs/promises';
import path from 'node:path';
import { gzipSync } from 'node:zlib';

import { build } from 'vite';

const root = path.resolve(import.meta.dirname, '../..');
const inRoot = (name) => path.join(root, name);
const dist = inRoot('www/dist');

/** Copies the package to where the bundler resolves it, and its declarations to where tsc does. */
async function install() {
  await copyPackage(inRoot('target/www/node_modules/tidecache'), () => true);
  // A development bundle has no declarations, and tsc would infer types from its scripts instead.
  await copyPackage(inRoot('target/www/types'), (file) => !file.endsWith('.js'));
}

async function copyPackage(folder, filter) {
  await rm(folder, { recursive: true, force: true });
  await cp(inRoot('pkg'), folder, { recursive: true, filter });
}

/** A Vite plugin that resolves `tidecache` to the installed copy, through its exports map. */
const packed = {
  name: 'packed-package',
  enforce: 'pre',
  resolveId(source) {
    if (!/^tidecache(\/|$)/.test(source)) return undefined;
    return this.resolve(source, inRoot('target/www/importer.js'), { skipSelf: true });
  },
};

const shared = {
  root: inRoot('www'),
  base: './',
  configFile: false,
  logLevel: 'warn',
  plugins: [packed],
  worker: { format: 'es', plugins: () => [packed] },
};

async function buildPage() {
  const [command] = /^npm install .*$/m.exec(readFileSync(inRoot('pkg/README.md'), 'utf8'));
  await build({
    ...shared,
    define: { INSTALL_COMMAND: JSON.stringify(command) },
    build: { outDir: dist, emptyOutDir: true, target: 'es2022', modulePreload: false },
  });
}

/** Returns the service worker's precache list: every file with its hash. */
function filesToKeep() {
  const files = readdirSync(dist, { recursive: true, withFileTypes: true });
  const names = files
    .filter((file) => file.isFile())
    .map((file) => path.relative(dist, path.join(file.parentPath ?? file.path, file.name)));
  return names.sort().map((name) => {
    const hash = createHash('sha256').update(readFileSync(path.join(dist, name)));
    return { url: name.split(path.sep).join('/'), revision: hash.digest('hex').slice(0, 16) };
  });
}

async function buildWorker() {
  await build({
    ...shared,
    define: { FILES_TO_KEEP: JSON.stringify(filesToKeep()) },
    build: {
      outDir: dist,
      emptyOutDir: false,
      target: 'es2022',
      lib: {
        entry: inRoot('www/source/service-worker.ts'),
        formats: ['iife'],
        name: 'worker',
        fileName: () => 'service-worker.js',
      },
    },
  });
}

/** Returns index.html and the scripts and style sheets that it loads statically. */
export function firstLoad(folder = dist) {
  const seen = new Set();
  const add = (name) => {
    if (seen.has(name)) return;
    seen.add(name);
    const text = readFileSync(path.join(folder, name), 'utf8');
    const asked = name.endsWith('.html')
      ? text.matchAll(/(?:src|href)="\.?\/?([^":]+\.(?:js|css))"/g)
      : text.matchAll(/(?:^|[;}])import(?:[^;"'(]*from)?["']\.\/([^"']+)["']/g);
    for (const [, file] of asked) {
      add(name.endsWith('.html') ? file : path.posix.join(path.posix.dirname(name), file));
    }
  };
  add('index.html');
  return [...seen];
}

/** Returns the total gzipped size of the files. */
export function gzipBytes(names, folder = dist) {
  const size = (name) => gzipSync(readFileSync(path.join(folder, name)), { level: 9 }).length;
  return names.reduce((sum, name) => sum + size(name), 0);
}

async function main() {
  await install();
  await buildPage();
  await buildWorker();
  const first = firstLoad();
  const all = filesToKeep().map(({ url }) => url);
  console.log(
    `www/dist: ${all.length} files, ${gzipBytes(all)} bytes with gzip, ` +
      `${gzipBytes(first)} of them at the first load`,
  );
}

if (import.meta.main) await main();
