/** `tidecache/vite`: what a build leaves. tests/browser/http-vite.test.mjs runs it in Chromium. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { createRequire, SourceMap } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { runInNewContext } from 'node:vm';

import { build, createBuilder, createLogger } from 'vite';

import { makeProject, write } from './lib/project.mjs';

const project = await makeProject('vite-plugin');
const plugin = path.join(project, 'node_modules/tidecache/vite.js');
const { serviceWorker } = await import(pathToFileURL(plugin));

const PAGE = '<html><head><script type="module" src="/src/main.js"></script></head></html>';
const APP = {
  'index.html': PAGE,
  'src/main.js': "import './style.css';\nconsole.log('app');\n",
  'src/style.css': 'p { color: teal }',
  'src/sw.js': 'self.found = { files: self.__WB_MANIFEST };\n',
};

let count = 0;

/** Writes an app with `files` added, and returns its folder. */
async function makeApp(files = {}) {
  const root = path.join(project, `app-${count++}`);
  await write(root, { ...APP, ...files });
  return root;
}

/** Builds an app and runs its worker; returns the revisions by URL, and more. */
async function buildApp(root, options, { plugins = [], ...config } = {}) {
  const warnings = [];
  const customLogger = { ...createLogger('silent'), warn: (text) => warnings.push(text) };
  const all = [serviceWorker(options), ...plugins];
  await build({ configFile: false, customLogger, logLevel: 'warn', plugins: all, root, ...config });
  const outDir = path.resolve(root, config.build?.outDir ?? 'dist');
  const read = (name) => readFile(path.join(outDir, name), 'utf8');
  const self = { addEventListener() {} };
  runInNewContext(await read(options?.fileName ?? 'sw.js'), { self });
  const found = JSON.parse(JSON.stringify(self.found));
  const revisions = Object.fromEntries(found.files.map(({ url, revision }) => [url, revision]));
  const urls = found.files.map(({ url }) => url.replace(/-[\w-]{8}\./, '-HASH.'));
  return { found, outDir, read, revisions, urls, warnings };
}

const BUILT = ['assets/index-HASH.css', 'assets/index-HASH.js', 'index.html', 'register-sw.js'];
const added = (urls) => urls.filter((url) => !BUILT.includes(url));

test('names with a hash have no revision; that of other files changes with them', async () => {
  const root = await makeApp({ 'public/a.txt': 'a', 'public/assets/logo-20240101.svg': '<svg/>' });
  const first = await buildApp(root);
  assert.deepEqual(first.urls.toSorted(), [...BUILT, 'a.txt', 'assets/logo-HASH.svg'].sort());
  for (const [url, revision] of Object.entries(first.revisions)) {
    assert.equal(revision === null, url.startsWith('assets/index-'), url);
  }
  assert.deepEqual(first.warnings, []);
  const worker = await first.read('sw.js');
  assert.equal(await (await buildApp(root)).read('sw.js'), worker);
  await write(root, { 'public/a.txt': 'b' });
  const { revisions } = await buildApp(root);
  const changed = Object.keys(revisions).filter((url) => revisions[url] !== first.revisions[url]);
  assert.deepEqual(changed, ['a.txt']);
});

test('files that the bundler or a plugin names without a hash have a revision', async () => {
  const output = { assetFileNames: 'assets/[name][extname]', entryFileNames: 'assets/[name].js' };
  const plain = await buildApp(await makeApp(), {}, { build: { rollupOptions: { output } } });
  assert.ok(!Object.values(plain.revisions).includes(null));
  const other = {
    name: 'other',
    generateBundle() {
      this.emitFile({ type: 'asset', name: 'a.json', fileName: 'assets/a.json', source: '1' });
    },
    writeBundle: ({ dir }) => writeFileSync(path.join(dir, 'copied.txt'), 'late'),
  };
  const { revisions } = await buildApp(await makeApp(), {}, { plugins: [other] });
  assert.ok(revisions['assets/a.json'] && revisions['copied.txt']);
});

test('the worker, maps, compressed copies and what hosts do not serve are not listed', async () => {
  const names = ['.htaccess', '.well-known/a', '_headers', '_redirects', 'a', 'a.br', 'data.gz'];
  const root = await makeApp(Object.fromEntries(names.map((name) => [`public/${name}`, 'x'])));
  const { urls } = await buildApp(root, {}, { build: { manifest: true, sourcemap: true } });
  assert.deepEqual(added(urls), ['a', 'data.gz']);
});

test('an outDir that is not emptied adds no file of an earlier build', async () => {
  const root = await makeApp({ 'public/a.txt': 'a' });
  const config = { build: { emptyOutDir: false, outDir: `${root}-out` } };
  const first = await buildApp(root, {}, config);
  await write(root, { 'src/main.js': `${APP['src/main.js']}console.log('new');\n` });
  const second = await buildApp(root, {}, config);
  assert.equal((await readdir(path.join(second.outDir, 'assets'))).length, 3);
  assert.deepEqual(second.urls.toSorted(), first.urls.toSorted());
});

test('include and exclude choose files, and a warning names one that is too large', async () => {
  const root = await makeApp({
    'public/big.txt': 'x'.repeat(2_000_001),
    'public/limit.txt': 'x'.repeat(2_000_000),
    'public/notes/a.txt': 'a',
  });
  const all = await buildApp(root);
  assert.deepEqual(added(all.urls), ['limit.txt', 'notes/a.txt']);
  assert.equal(all.warnings.length, 1);
  assert.match(all.warnings[0], /big\.txt is not precached.+2000001.+maxFileBytes is 2000000/);
  const options = { include: [/\.html$/, '**/*.txt'], exclude: '/notes/**', maxFileBytes: '3MB' };
  const some = await buildApp(root, options);
  assert.deepEqual([some.urls, some.warnings], [['big.txt', 'index.html', 'limit.txt'], []]);
});

test('each page finds the registering script, for each kind of base', async () => {
  const root = await makeApp({ 'docs/deep/page.html': PAGE });
  const input = ['index.html', 'docs/deep/page.html'].map((name) => path.join(root, name));
  const cdn = 'https://cdn.example/v1/';
  for (const [base, top, deep, prefix] of [
    ['/app/', '/app/', '/app/', ''],
    ['./', './', '../../', ''],
    [cdn, cdn, cdn, cdn],
  ]) {
    const { read, urls } = await buildApp(root, {}, { base, build: { rollupOptions: { input } } });
    assert.ok((await read('index.html')).includes(`src="${top}register-sw.js"`), base);
    assert.ok((await read('docs/deep/page.html')).includes(`src="${deep}register-sw.js"`), base);
    assert.ok(urls.includes('index.html') && urls.includes(`${prefix}register-sw.js`), base);
  }
});

test('register: false leaves the pages as they are', async () => {
  const { outDir, read } = await buildApp(await makeApp(), { fileName: 'w.js', register: false });
  assert.deepEqual((await readdir(outDir)).sort(), ['assets', 'index.html', 'w.js']);
  assert.doesNotMatch(await read('index.html'), /register/);
});

test("the worker is one script, made with the app's settings, and its map is right", async () => {
  const root = await makeApp({
    '.env': 'VITE_NAME=tides',
    'lib/part.js': 'export const part = 7;\n',
    'lib/later.js': 'console.log(8);\n',
    'worker/main.ts': `import { part } from '~/part.js';
import made from 'made';
const { VITE_NAME, BASE_URL } = import.meta.env;
const values: unknown[] = [part, made, VITE_NAME, BASE_URL, RELEASE, process.env.NODE_ENV];
self.later = () => import('~/later.js');
self.found = { files: (self as any).__WB_MANIFEST, values };
`,
  });
  const made = {
    name: 'made',
    resolveId: (id) => (id === 'made' ? '\0made' : undefined),
    load: (id) => (id === '\0made' ? 'export default 9' : undefined),
  };
  const config = {
    base: '/app/',
    build: { sourcemap: true },
    define: { RELEASE: '"r1"' },
    resolve: { alias: { '~': path.join(root, 'lib') } },
    worker: { plugins: () => [made] },
  };
  const { found, read, urls } = await buildApp(root, { source: 'worker/main.ts' }, config);
  assert.deepEqual(found.values, [7, 9, 'tides', '/app/', 'r1', 'production']);
  assert.deepEqual(urls.toSorted(), BUILT);
  const lines = (await read('sw.js')).trimEnd().split('\n');
  assert.equal(lines.at(-1), '//# sourceMappingURL=sw.js.map');
  assert.doesNotMatch(lines.join(), /import\(/);
  const line = lines.findIndex((text) => text.includes('self.found'));
  const map = new SourceMap(JSON.parse(await read('sw.js.map')));
  const entry = map.findEntry(line, lines[line].indexOf('self.found'));
  assert.deepEqual([entry.originalSource, entry.originalLine], ['../worker/main.ts', 5]);
});

test('builds for a server and of a library get no worker', async () => {
  const root = await makeApp({ 'server.js': 'export const a = 1;\n' });
  const common = () => ({ configFile: false, logLevel: 'error', plugins: [serviceWorker()], root });
  for (const kind of [{ ssr: 'server.js' }, { lib: { entry: 'server.js', formats: ['es'] } }]) {
    await build({ ...common(), build: kind });
    assert.equal((await readdir(path.join(root, 'dist'))).length, 1);
  }
  const environments = {
    client: { build: { outDir: 'out/client' } },
    ssr: { build: { outDir: 'out/server', ssr: 'server.js' } },
  };
  const builder = { sharedConfigBuild: true };
  await (await createBuilder({ ...common(), builder, environments })).buildApp();
  assert.ok(existsSync(path.join(root, 'out/client/sw.js')));
  assert.equal((await readdir(path.join(root, 'out/server'))).length, 1);
});

test('a worker that is missing, or lacks the placeholder, fails the build', async () => {
  const root = await makeApp({ 'src/sw.js': "/** self.__WB_MANIFEST */\nconsole.log('a');\n" });
  await assert.rejects(
    buildApp(root, {}, { build: { minify: false } }),
    /sw\.js does not use self\.__WB_MANIFEST.+cache\.precache/,
  );
  await assert.rejects(buildApp(root, { source: 'gone.js' }), /no service worker at .+gone\.js/);
});

test('wrong options are refused at once, also by the entry for require', () => {
  const required = createRequire(path.join(project, 'a.js'))('tidecache/vite');
  for (const make of [serviceWorker, required.serviceWorker]) {
    for (const options of [
      { swSrc: 'sw.js' },
      { source: 1 },
      { fileName: 'js/sw.js' },
      { include: [1] },
      { maxFileBytes: 'much' },
      { register: 'no' },
    ]) {
      const message = new RegExp(Object.keys(options)[0]);
      assert.throws(() => make(options), { code: 'ERR_CACHE_INVALID_ARGUMENT', message });
    }
  }
});
