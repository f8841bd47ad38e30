/** `tidecache service-worker` and `writeServiceWorker`, in a project without Vite. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { mkdtemp, readdir, readFile, rm, symlink } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { runInNewContext } from 'node:vm';
import { brotliDecompressSync, gunzipSync, gzipSync } from 'node:zlib';

import { run, tarball, write } from '../lib/projects/project.mjs';

const project = await mkdtemp(path.join(tmpdir(), 'my site #'));
after(() => rm(project, { recursive: true }));
await write(project, { 'package.json': '{ "private": true }' });
await run('npm', ['install', '--offline', '--no-audit', '--no-fund', tarball], { cwd: project });
const { serviceWorker, writeServiceWorker } = createRequire(`${project}/`)('tidecache/vite');

const PAGE = '<!doctype html><meta charset="utf-8"><h1>Häfen</h1>';
const ROUTE = { match: '/api/*', strategy: 'NetworkFirst' };

const COMMAND = path.join(project, 'node_modules/.bin/tidecache');
const command = (...words) => run(COMMAND, words, { cwd: project });
const invalid = (message) => ({ code: 'ERR_CACHE_INVALID_ARGUMENT', message });

async function makeSite(files = { 'index.html': PAGE }) {
  const folder = await mkdtemp(path.join(project, 'built site '));
  await write(folder, files);
  return folder;
}

/** Resolves with the content of each file of a folder. */
async function filesOf(folder, encoding = 'utf8') {
  const names = (await readdir(folder, { recursive: true })).filter(path.extname);
  const read = async (name) => [name, await readFile(path.join(folder, name), encoding)];
  return Object.fromEntries(await Promise.all(names.map(read)));
}

/** Writes the worker, and resolves with its list of files. */
async function listOf(folder, options) {
  await writeServiceWorker(folder, options);
  return JSON.parse(/\[.*\]/.exec((await filesOf(folder))['sw.js'])[0]);
}

test('pages register the worker, and a second run gives the same files', async () => {
  const folder = await makeSite({
    'index.html': PAGE,
    'index.html.gz': '',
    'index.html.br': '',
    'bare/index.html': '<h1>bare</h1>',
    'part.html': '<li>a fragment</li>',
  });
  const result = await writeServiceWorker(pathToFileURL(folder), { base: '/my docs' });
  assert.equal(result.files, 4);
  const files = await filesOf(folder, null);
  const tag = '<script src="/my%20docs/register-sw.js" defer></script>';
  assert.equal(
    String(files['index.html']).replace(/<meta name.*?>/, ''),
    PAGE.replace('<h1>', `${tag}<h1>`),
  );
  assert.equal(
    String(files['bare/index.html']).replace(/<meta name.*?>/, ''),
    `<h1>bare</h1>${tag}`,
  );
  assert.equal(String(files['part.html']), '<li>a fragment</li>');
  assert.deepEqual(gunzipSync(files['index.html.gz']), files['index.html']);
  assert.deepEqual(brotliDecompressSync(files['index.html.br']), files['index.html']);
  for (const between of [{ base: '/my docs' }, { routes: [ROUTE] }, { remove: true }]) {
    await writeServiceWorker(folder, between);
    assert.equal((await filesOf(folder))['index.html'] === PAGE, 'remove' in between);
    assert.deepEqual(await writeServiceWorker(folder, { base: '/my docs' }), result);
    assert.deepEqual(await filesOf(folder, null), files);
  }
});

test("the added script removes keepalive only from Nuxt's request for its manifest", async () => {
  const manifest = '/_nuxt/builds/meta/v1.json';
  const pageOf = async (files) => {
    const folder = await makeSite({ 'index.html': PAGE, ...files });
    await writeServiceWorker(folder);
    const location = new URL('https://site.example/register-sw.js');
    const document = { currentScript: { src: location.href } };
    const page = { URL, location, document, addEventListener() {}, fetch: Array.of };
    runInNewContext((await filesOf(folder))['register-sw.js'], page);
    return page;
  };
  assert.equal((await pageOf({})).fetch, Array.of);

  const { fetch } = await pageOf({ [manifest.slice(1)]: '{}' });
  const options = { keepalive: true, priority: 'low' };
  assert.deepEqual({ ...fetch(manifest, options)[1] }, { keepalive: false, priority: 'low' });
  assert.equal(fetch('/analytics', options)[1], options);
  assert.deepEqual(fetch(manifest), [manifest, undefined]);
});

test('a folder or an option that does not fit is an error, and nothing changes', async () => {
  const page = { 'index.html': PAGE };
  const own = (code) => ({ ...page, 'sw.js': code });
  for (const [files, options, message] of [
    [{ 'app.js': '' }, {}, /has no page/],
    [{ ...page, 'package.json': '', 'node_modules/a.html': PAGE }, {}, /folder that you deploy/],
    [page, { offlinePage: '/gone.html' }, /offlinePage is/],
    [page, { base: 'C:/docs/' }, /base is/],
    [page, { base: '/docs/ ' }, /base is/],
    [page, { hashed: 1 }, /hashed has/],
    [page, { source: 'gone.js' }, /no service worker at/],
    [own('// by hand'), {}, /is another worker/],
    [own('// by hand'), { source: 'sw.js' }, /does not use self/],
    [own("import 'a'; self.__WB_MANIFEST"), { source: 'sw.js' }, /bundle it first/],
    [own('self.__WB_MANIFEST'), { source: 'sw.js', routes: [ROUTE] }, /for a generated worker/],
  ]) {
    const folder = await makeSite(files);
    const source = options.source && path.join(folder, options.source);
    await assert.rejects(writeServiceWorker(folder, { ...options, source }), invalid(message));
    assert.deepEqual(await filesOf(folder), files);
  }
  for (const folder of ['', path.join(project, 'gone'), path.join(project, 'package.json')]) {
    await assert.rejects(writeServiceWorker(folder), invalid(/there is no folder/));
  }
});

test('pages behind a link to another folder are not changed', async () => {
  const [folder, sources] = [await makeSite(), await makeSite()];
  await symlink(sources, path.join(folder, 'docs'), 'junction');
  await assert.rejects(writeServiceWorker(folder), invalid(/docs\/index\.html is outside/));
  assert.deepEqual(await filesOf(sources), { 'index.html': PAGE });
});

test('a page is written in place, since Windows delays the removal of an open file', async (t) => {
  const folder = await makeSite({ 'index.html': PAGE, 'index.html.gz': '' });
  const names = ['index.html', 'index.html.gz'];
  const readers = names.map((name) => fs.openSync(path.join(folder, name)));
  t.after(() => readers.forEach((reader) => fs.closeSync(reader)));
  await writeServiceWorker(folder);
  const [page, copy] = readers.map((reader) => fs.readFileSync(reader));
  assert.match(String(page), /<meta name="tidecache".+register-sw\.js.+Häfen/);
  assert.deepEqual(gunzipSync(copy), page);
});

test('a page that cannot be written fails the build, and stays as it is', async (t) => {
  const folder = await makeSite();
  t.mock.method(fs, 'writeFileSync', () => {
    throw Object.assign(new Error('resource busy or locked'), { code: 'EBUSY' });
  });
  await assert.rejects(writeServiceWorker(folder), { code: 'EBUSY' });
  assert.deepEqual(await filesOf(folder), { 'index.html': PAGE });
});

test('a page that is a link or read-only is replaced, and its source stays', async (t) => {
  const pages = { 'hard.html': PAGE, 'soft.html': PAGE };
  const sources = await makeSite(pages);
  const folder = await makeSite({ 'locked.html': PAGE, 'foreign.html': PAGE });
  fs.linkSync(path.join(sources, 'hard.html'), path.join(folder, 'hard.html'));
  fs.symlinkSync(path.join(sources, 'soft.html'), path.join(folder, 'soft.html'));
  fs.chmodSync(path.join(folder, 'locked.html'), 0o444);
  t.mock.method(fs, 'accessSync', (file) => {
    if (file.endsWith('foreign.html')) throw new Error('the file belongs to another user');
  });
  const names = fs.readdirSync(folder);
  const readers = names.map((name) => fs.openSync(path.join(folder, name)));
  t.after(() => readers.forEach((reader) => fs.closeSync(reader)));
  await writeServiceWorker(folder);
  const files = await filesOf(folder);
  for (const [at, name] of names.entries()) {
    assert.match(files[name], /register-sw\.js/, name);
    assert.equal(fs.readFileSync(readers[at], 'utf8'), PAGE, name);
  }
  assert.deepEqual(await filesOf(sources), pages);
});

test('the plugin and the function refuse the same wrong routes', async () => {
  const folder = await makeSite();
  const matches = [
    'api/*',
    '/\\.png$/',
    '/*.{png,jpg}',
    '/a?b',
    '/a ',
    'https://a.example',
    () => true,
  ];
  const wrong = [
    ...matches.map((match) => ({ match })),
    ...['img', [], ['image', 1], null].map((destination) => ({ destination })),
    { match: undefined },
    ...[{ urlPattern: '/a' }, { plugins: [] }, { strategy: 'HttpSemantics' }, { method: 'post' }],
    ...[
      { maxEntries: 0 },
      { maxBytes: 'much' },
      { maxAgeSeconds: '1d' },
      { cacheName: 'precache' },
    ],
  ];
  for (const [options, message] of [
    ...wrong.map((one) => [
      { routes: [ROUTE, { ...ROUTE, ...one }] },
      new RegExp(`^routes\\[1\\]: .*${Object.keys(one)}`),
    ]),
    [{ routes: [{ ...ROUTE, fetchOptions: { mode: 'corse' } }] }, /corse/],
    [{ routes: [1, 2].map((maxEntries) => ({ ...ROUTE, maxEntries })) }, /different limits/],
    [{ routes: ROUTE }, /routes is/],
    [{ importScripts: 'a.js' }, /importScripts is/],
    [{ autoUpdate: 'yes' }, /autoUpdate is/],
  ]) {
    assert.throws(() => serviceWorker(options), invalid(message));
    await assert.rejects(writeServiceWorker(folder, options), invalid(message));
  }
});

test('error pages are precached only on request, and hashed files have no revision', async () => {
  const folder = await makeSite({
    'index.html': PAGE,
    '404.html': PAGE,
    'a/b.js': '',
    'a/c.png': '',
  });
  const options = { hashed: 'a\\**', exclude: '**/*.{png,jpg}', register: false };
  const names = (list) => list.map(({ url, revision }) => (revision ? url : `${url} hashed`));
  assert.deepEqual(names(await listOf(folder, options)), ['a/b.js hashed', 'index.html']);
  assert.equal((await listOf(folder, { offlinePage: '404.html' }))[0].url, '404.html');
  assert.equal(names(await listOf(folder, { hashed: '*.js' })).at(-1), 'register-sw.js');
});

test('a script or all pages that are missing from the worker cause a warning', async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const folder = await makeSite({ 'index.html': PAGE, 'a.js': '' });
  await writeServiceWorker(folder, { exclude: '*.html', importScripts: ['/a.js?1', '/b.js'] });
  assert.equal(mock.callCount(), 2);
  assert.match(
    mock.calls.map((call) => call.arguments).join(),
    /no page is precached.+has \/b\.js/,
  );
});

test('a page without a doctype gets a stamp, and a fragment gets none', async () => {
  const folder = await makeSite({ 'index.html': '<h1>app</h1>', 'part.html': '<p>part</p>' });
  await writeServiceWorker(folder);
  const first = await filesOf(folder);
  assert.match(String(first['index.html']), /^<meta name="tidecache" content="\w+"><h1>/);
  assert.equal(String(first['part.html']), '<p>part</p>');
  await writeServiceWorker(folder);
  assert.deepEqual(await filesOf(folder), first);
});

test('a bundled worker gets its file list, also if it is rewritten in place twice', async () => {
  const folder = await makeSite({
    'index.html': PAGE,
    'sw.js': 'console.log(self.__WB_MANIFEST.length)',
  });
  const source = path.join(folder, 'sw.js');
  assert.deepEqual(await listOf(folder, { source }), await listOf(folder, { source }));
  const script = `self = new EventTarget(); ${await readFile(source, 'utf8')}`;
  assert.equal(await run(process.execPath, ['-e', script]), '2\n');
});

// Each limit is up to 5 % above the size at which it was set.
test('only a worker with routes has their code', async () => {
  const folder = await makeSite();
  for (const [routes, limit] of [
    [[], 8_700],
    [[ROUTE], 36_000],
  ]) {
    await writeServiceWorker(folder, { routes });
    const { length } = gzipSync((await filesOf(folder))['sw.js'], { level: 9 });
    assert.ok(length <= limit, `${length} bytes after gzip`);
  }
});

test('the command reads its options from JSON and from modules', async () => {
  const json = JSON.stringify({ base: '/häfen/', routes: [ROUTE] });
  const configs = {
    'my options.json': `\ufeff${json}\r\n`,
    'powershell.json': Buffer.from(`\ufeff${json}`, 'utf16le'),
    'my options.mjs': `export default ${json};`,
    'options.cjs': `module.exports = ${json};`,
  };
  await write(project, configs);
  const expected = await makeSite();
  await writeServiceWorker(expected, JSON.parse(json));
  for (const name of Object.keys(configs)) {
    const folder = await makeSite();
    const said = await command('service-worker', path.basename(folder), '--config', name);
    assert.match(said, /sw\.js precaches 2 files/);
    assert.deepEqual(await filesOf(folder), await filesOf(expected));
  }
});

test('the command explains a mistake without a stack, and its help has every option', async () => {
  await write(project, { 'broken.json': '{ a }', 'named.mjs': 'export const routes = [];' });
  for (const [words, message] of [
    [['my', 'site'], /\(2\):\n.+in quotes.+\nUsage.+$/],
    [['dist', '--routes'], /\(2\):\n.+--routes.+\nUsage.+$/],
    [['dist'], /\(1\):\n.+there is no folder.+$/],
    [['dist', '-c', 'gone.json'], /there is no file 'gone\.json'.+$/],
    [['dist', '-c', 'broken.json'], /broken\.json cannot be read.+$/],
    [['dist', '-c', 'named.mjs'], /named\.mjs has no options.+export default.+$/],
  ]) {
    await assert.rejects(command('service-worker', ...words), { message });
  }
  const help = await command('--help');
  const { message } = await writeServiceWorker('dist', { unknown: 1 }).catch((error) => error);
  for (const name of message.split('the options are ')[1].split(', '))
    assert.ok(help.includes(` ${name}`), name);
});

test('the command says that it does not read sw.config.mjs by itself', async () => {
  const cwd = await makeSite({ 'dist/index.html': PAGE, 'sw.config.mjs': 'export default {};' });
  const said = (...flags) =>
    String(spawnSync(COMMAND, ['service-worker', 'dist', ...flags], { cwd }).stderr);
  assert.match(said(), /sw\.config\.mjs is not read; add --config sw\.config\.mjs/);
  assert.equal(said('--config', 'sw.config.mjs'), '');
});

/** Returns a function that resolves with the warnings for some options. */
async function warningsIn(t) {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const files = ['videos/a.mp4', 'videos/b.mp4', 'img/old/a.png', 'assets/a.js', 'assets/a.webp'];
  const names = ['index.html', 'about.html', 'version.json', ...files];
  const root = await makeSite(Object.fromEntries(names.map((name) => [`dist/${name}`, PAGE])));
  return async (options) => {
    mock.resetCalls();
    await writeServiceWorker(path.join(root, 'dist'), options);
    return mock.calls.map((call) => call.arguments).join('\n');
  };
}

const excepting = (...except) => ({ appShell: { url: '/index.html', except } });
const routing = (match, more) => ({ routes: [{ ...ROUTE, match }], ...more });

test('a pattern that can match no URL fails the build, which changes no file', async () => {
  const folder = await makeSite();
  const before = await filesOf(folder);
  const code = 'ERR_CACHE_INVALID_ARGUMENT';
  for (const match of [
    ...[/^\/api\//, /^api/i, /^\/?api/, /^[/]api/, /^(\/api|\/auth)/, /(?:^\/api)/, /^\/(?!app)/],
    ...[/^\/api|^\/auth/, /^cdn\.example/, /^\/\w{2}\//, /^\/$/, /^\/api/y],
    ...[/^https:\/\/cdn\.example$/, 'https://CDN.example/*', 'https://cdn.example:443/*'],
    'https://häfen.example/*',
  ]) {
    for (const options of [excepting(match), routing(match)]) {
      const message = /in (appShell\.except|routes) never matches/;
      await assert.rejects(writeServiceWorker(folder, options), { code, message }, String(match));
    }
  }
  assert.deepEqual(await filesOf(folder), before);
});

test('a missing path in importScripts fails the build only if it is relative', async (t) => {
  const warningsOf = await warningsIn(t);
  for (const url of ['push.js', './push/sdk.js?v=1']) {
    await assert.rejects(warningsOf({ importScripts: [url] }), /importScripts has \S+\.js, which/);
  }
  for (const url of ['/push/sdk.js', '../sdk.js']) {
    assert.match(await warningsOf({ importScripts: [url] }), /which the build lacks/);
  }
  const importScripts = ['assets/a.js?v=1', './assets/a.js', 'https://cdn.example/a.js'];
  assert.equal(await warningsOf({ importScripts }), '');
});

test('a pattern that misses some of its URLs causes a warning, and no other does', async (t) => {
  const warningsOf = await warningsIn(t);
  for (const match of [
    ...[/\.pdf$|^\/api/, /^(?!\/app)/, /\/häfen\//, '/api/[id]'],
    ...['/api/.*', '/api/.+', '/api(.*)', '/(api|auth)/*', '/api/[0-9]+', '/api$', '/^/api/'],
  ]) {
    assert.match(await warningsOf(excepting(match)), /in appShell\.except /, String(match));
    assert.match(await warningsOf(routing(match)), /in routes /, String(match));
  }
  for (const match of ['/login?next=*', '/*.{pdf,zip}', '/#/admin', 'https://a.example']) {
    assert.match(await warningsOf(excepting(match)), /is plain text/, match);
  }
  const right = [
    ...[/\/api\//, /(^|\/)api\//, /^https:\/\/a\.example\//, /^HTTP:/i, /^.*\/api/, /^[^?]*\/api/],
    ...[/^(https?:\/\/[^/]+)?\/api/, /^(?!.*\/app\/)/, /^\w{4,5}:/, /^\x68ttp/, /(?<=\/)a[|(]\b/],
    ...[/\p{L}/u, /(?<a>b)\k<a>/, /a{|]/, /^\/?http/],
    ...[/\/api/y, /h(ä|%C3%A4)fen/, /\/[^ä]/, /^https:\/\/a\.example\/$/, /^https:\/\/a.*$/],
    ...['/api/*', '/api/**', '/users/:id', '/logo.*', '/$metadata', '/A_(b)', '/.well-known/*'],
    ...['/häfen/*', 'https://*.example/*', 'https://a.example/css?family=A|B', 'http://a:8080/*'],
  ];
  assert.equal(await warningsOf(excepting(...right)), '');
});

test('a route that lacks the scheme or the base causes a warning, and no other does', async (t) => {
  const warningsOf = await warningsIn(t);
  for (const match of [/fonts\.googleapis\.com/, /\/\/cdn\.example\//]) {
    assert.match(await warningsOf(routing(match)), /matches no other origin/);
  }
  const app = { base: '/app/', exclude: 'videos/**' };
  assert.match(await warningsOf(routing('/videos/*', app)), /begin its path with \/app\//);
  for (const match of ['/app/videos/*', '/api/*', /\.mp4$/, /socket\.io/, /example\.com\/api/]) {
    assert.equal(await warningsOf(routing(match, app)), '');
  }
});

test('a warning or an error shows neither the user part nor the query of a URL', async (t) => {
  const warningsOf = await warningsIn(t);
  for (const options of [
    routing('https://u:secret@a.example/.*?key=secret'),
    excepting(/^\/\/u:secret@a\.example\/\?key=secret/),
    routing(/\.png(\?key=secret)?/),
    { importScripts: ['b.js?key=secret'] },
  ]) {
    assert.match(await warningsOf(options).catch(String), /^(?!.*secret)./s);
  }
});

test('a route that precached files shadow causes a warning, and no other does', async (t) => {
  const warningsOf = await warningsIn(t);
  for (const [options, file] of [
    [routing('/videos/*'), 'videos/a.mp4 and 1 more'],
    [routing('/videos/*', { exclude: '**/a.mp4' }), 'videos/b.mp4'],
    [routing('/app/version.json', { base: '/app/' }), 'version.json'],
    [routing(/\.png$/), 'img/old/a.png'],
    [routing('/about'), 'about.html'],
    [routing('/'), 'index.html'],
  ]) {
    assert.equal(/does not get (.+?),/.exec(await warningsOf(options))?.[1], file);
  }
  for (const options of [
    ...['/*', /./, '/api/*', 'https://cdn.example/videos/*', /example/].map((one) => routing(one)),
    routing('/videos/*', { exclude: 'videos/**' }),
    routing('/videos/*', { base: '/app/' }),
    routing('/assets/*', { exclude: '**/*.webp' }),
    { routes: [{ ...ROUTE, match: '/videos/*', method: 'POST' }] },
  ]) {
    assert.equal(await warningsOf(options), '');
  }
});

test('a route with a destination is shadowed only by files of that kind', async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {});
  const page = `${PAGE}<script src="/media/app.js"></script>`;
  const folder = await makeSite({ 'index.html': page, 'media/a.png': 'a', 'media/app.js': 'b' });
  const withRoute = (route, more) =>
    writeServiceWorker(folder, { routes: [{ strategy: 'CacheFirst', ...route }], ...more });
  await withRoute({ destination: 'image' });
  await withRoute({ match: '/media/*', destination: ['font', 'video'] });
  assert.equal(mock.callCount(), 0);
  await withRoute({ match: '/media/*', destination: 'image' });
  assert.match(mock.calls[0].arguments[0], /does not get media\/a\.png, because/);
  const without = { exclude: 'media/app.js', hashed: 'media/app.js' };
  await assert.rejects(withRoute({ destination: 'image' }, without), invalid(/needs media\/app/));
  await withRoute({ destination: 'script' }, without);
});

test('a pattern that misses the files it names causes a warning, and no other does', async (t) => {
  const warningsOf = await warningsIn(t);
  const folders = [
    'videos',
    'videos/',
    '/videos',
    './dist/videos',
    'public/videos/**',
    'videos/.*',
  ];
  for (const [options, remedy] of [
    ...folders.map((exclude) => [{ exclude }, "write 'videos/**'"]),
    [{ exclude: '/app/videos/**', base: '/app/' }, "write 'videos/**'"],
    ...['old', '**/old'].map((exclude) => [{ exclude }, "write '**/old/**'"]),
    ...['^videos/', 'Videos/**'].map((exclude) => [{ exclude }, "write 'videos/**'"]),
    ...['\\.mp4$', '.mp4'].map((exclude) => [{ exclude }, "write '**/*.mp4'"]),
    [{ exclude: 'img/*' }, "write 'img/**'"],
    [{ exclude: '*.mp4' }, "write '**/*.mp4'"],
    ...[/^\/videos\//, /^videos$/].map((exclude) => [{ exclude }, "such as 'videos/a.mp4'"]),
    [{ include: ['*', 'assets'] }, "write 'assets/**'"],
    [{ hashed: 'assets' }, "write 'assets/**'"],
    [{ include: '!videos' }, "write '!videos/**'"],
    [{ include: ['**', '!videos/**'] }, 'without !'],
    [{ include: ['!img/**', '!videos/**'] }, 'without !'],
    [{ exclude: ['videos/**', '!videos/a.mp4'] }, 'without !'],
  ]) {
    const said = await warningsOf(options);
    assert.ok(said.includes(remedy), `${Object.values(options)}: ${said}`);
  }
  for (const options of [
    { exclude: ['videos', 'videos/**', 'version.json', /\.png$/] },
    { exclude: ['drafts/**', 'admin/*.js', 'static/**', 'dist/**', '**/node_modules/**', /^a$/] },
    { exclude: ['**/*.map', '**/.*', 'sw.js', '*.pdf'] },
    { include: ['**/*.{js,html}', '**/*.woff2'], hashed: 'assets/**' },
    { exclude: ['.git', '.pdf', 'Drafts/**', '^drafts/', '^', '$'] },
    { include: '!videos/**' },
    { include: ['*', '!(videos)/**'] },
    { exclude: '!**/*.{js,html}' },
  ]) {
    assert.equal(await warningsOf(options), '');
  }
});
