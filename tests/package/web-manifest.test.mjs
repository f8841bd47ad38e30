/** The option `manifest`, in the plugin and the command. Chromium reads it in tests/browser. */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile } from 'node:fs/promises';
import { createServer as createHttpServer } from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { test } from 'node:test';

import { build, createServer } from 'vite';

import { makeProject, run, write } from '../lib/projects/project.mjs';

const PACKAGE = { name: 'harbours', description: 'Häfen' };
const project = await makeProject('web-manifest', { 'package.json': JSON.stringify(PACKAGE) });
const { serviceWorker, writeServiceWorker } = createRequire(`${project}/`)('tidecache/vite');

const NAME = 'manifest.webmanifest';
const pageOf = (head = '') => `<!doctype html><html><head>${head}</head><body></body></html>`;
const withIcons = (...paths) => ({ manifest: { icons: paths.map((src) => ({ src })) } });
const linksIn = (page) => page.match(/<link rel="manifest"[^>]*>/g) ?? [];
const linkTo = (href) => `<link rel="manifest" href="${href}">`;

async function makeFolder(files) {
  const folder = await mkdtemp(path.join(project, 'app-'));
  await write(folder, { 'index.html': pageOf(), ...files });
  return folder;
}

/** Resolves with the files of a folder, and with its manifest and precached URLs if it has them. */
async function siteIn(folder) {
  const names = (await readdir(folder, { recursive: true })).filter(path.extname);
  const read = async (name) => [name, await readFile(path.join(folder, name), 'utf8')];
  const files = Object.fromEntries(await Promise.all(names.map(read)));
  const urls = JSON.parse(/\[.*\]/.exec(files['sw.js'])?.[0] ?? '[]').map(({ url }) => url);
  return { files, urls, manifest: JSON.parse(files[NAME] ?? 'null') };
}

/** Builds an app with the plugin. Its own worker is the cheapest to bundle. */
async function built(files, options, config) {
  const own = { 'package.json': JSON.stringify(PACKAGE), 'src/sw.js': 'self.a=self.__WB_MANIFEST' };
  const root = await makeFolder({ ...own, ...files });
  const plugins = [serviceWorker(options)];
  const pages = Object.keys({ 'index.html': '', ...files }).filter((one) => one.endsWith('.html'));
  const rollupOptions = { input: pages.map((name) => path.join(root, name)) };
  const usual = { build: { rollupOptions }, configFile: false, logLevel: 'silent' };
  await build({ ...usual, plugins, root, ...config });
  return siteIn(path.join(root, 'dist'));
}

async function written(files, options) {
  const folder = await makeFolder(files);
  await writeServiceWorker(folder, options);
  return siteIn(folder);
}

test('manifest: without the option, or with false, there is no manifest and no link', async () => {
  for (const site of [await built({}, {}), await written({}, { manifest: false })]) {
    assert.equal(site.manifest, null);
    assert.deepEqual(linksIn(site.files['index.html']), []);
  }
});

test('manifest: each page links to it, and the app starts at the base, for each base', async () => {
  const files = { 'deep/index.html': pageOf(), 'public/icon.png': 'png' };
  const cdn = 'https://cdn.example/v1/';
  for (const [base, home, fromDeep, prefix] of [
    ['/app/', '/app/', '/app/', ''],
    ['./', './', '../', ''],
    [cdn, '/', '/', cdn],
  ]) {
    const { files: out, manifest, urls } = await built(files, withIcons('icon.png'), { base });
    assert.deepEqual(linksIn(out['index.html']), [linkTo(home + NAME)]);
    assert.deepEqual(linksIn(out[path.join('deep', 'index.html')]), [linkTo(fromDeep + NAME)]);
    assert.deepEqual([manifest.name, manifest.start_url, manifest.scope], ['harbours', home, home]);
    assert.deepEqual(manifest.icons, [{ src: `${prefix}icon.png` }]);
    assert.ok(urls.includes(NAME) && urls.includes(`${prefix}icon.png`), base);
  }
});

test('manifest: it and its icons are precached, unless exclude names them', async () => {
  const files = { 'a.png': 'a'.repeat(500), 'ö 2.png': 'b', 'c.png': 'c', 'other.png': 'd' };
  const others = ['https://cdn.example/d.png', '//cdn.example/e.png', 'data:image/png,f'];
  const { manifest } = withIcons('/docs/a.png?v=2', './ö 2.png', ...others);
  manifest.shortcuts = [{ url: 'new', icons: [{ src: 'c.png' }] }];
  const options = { base: '/docs/', manifest, include: '*.{html,js}', maxFileBytes: 400 };
  const { urls } = await written(files, options);
  const rest = ['index.html', NAME, 'register-sw.js', '%C3%B6%202.png'];
  assert.deepEqual(urls, ['a.png', 'c.png', ...rest]);
  assert.deepEqual((await written(files, { ...options, exclude: '?.png' })).urls, rest);
});

test('manifest: a missing icon fails the build, and the command changes no file', async () => {
  const message = /the icon "gone\.png", which the build lacks; add the file/;
  await assert.rejects(built({}, withIcons('gone.png')), { message });
  const folder = await makeFolder({ 'icon.png': 'png' });
  const before = await siteIn(folder);
  for (const [options, message] of [
    [{ manifest: { shortcuts: [withIcons('gone.png').manifest] } }, /"gone\.png"/],
    [withIcons('Icon.png'), /"Icon\.png"/],
    [withIcons('public/icon.png'), /write 'icon\.png'/],
    [{ ...withIcons('/icon.png'), base: '/docs/' }, /write 'icon\.png'.* base \/docs\//],
  ]) {
    const code = 'ERR_CACHE_INVALID_ARGUMENT';
    await assert.rejects(writeServiceWorker(folder, options), { code, message });
  }
  assert.deepEqual(await siteIn(folder), before);
});

test("manifest: a page's own link stays, and one to another manifest is an error", async () => {
  const own = '<link rel="manifest" href="%BASE_URL%NAME" crossorigin="use-credentials">';
  const page = pageOf(own.replace('NAME', NAME));
  const expected = linksIn(page.replace('%BASE_URL%', '/app/'));
  const options = { manifest: {} };
  const { files } = await built({ 'index.html': page }, options, { base: '/app/' });
  assert.deepEqual(linksIn(files['index.html']), expected);
  const site = await written({ 'index.html': pageOf(expected) }, { ...options, base: '/app/' });
  assert.deepEqual(linksIn(site.files['index.html']), expected);

  const other = { 'index.html': pageOf("<link href='/site.json' rel=manifest>") };
  const message = /index\.html links to the manifest "\/site\.json"/;
  await assert.rejects(built(other, options), { message });
  await assert.rejects(written(other, options), { message });
  const unused = await written({ 'index.html': pageOf(`<!-- ${linkTo('/a.json')} -->`) }, options);
  assert.equal(linksIn(unused.files['index.html'])[0], linkTo(`/${NAME}`));
});

test("manifest: the app's own file is not replaced", async () => {
  const [text, message] = ['{ "name": "mine" }', /would replace .*manifest\.webmanifest/];
  await assert.rejects(built({ [`public/${NAME}`]: text }, { manifest: {} }), { message });
  await assert.rejects(written({ [NAME]: text }, { manifest: {} }), { message });
});

test('manifest: the command puts the link into the head, and a later run renews it', async () => {
  const pages = { 'bare/index.html': '<h1>bare</h1>', 'part.html': '<li>a fragment</li>' };
  const folder = await makeFolder(pages);
  const command = async (options) => {
    await write(project, { 'sw.json': JSON.stringify(options) });
    const words = ['node_modules/tidecache/cli.mjs', 'service-worker', folder, '-c', 'sw.json'];
    await run(process.execPath, words, { cwd: project });
    return siteIn(folder);
  };
  await writeServiceWorker(folder, { manifest: { name: 'old' }, base: '/old/' });
  const site = await command({ manifest: { short_name: 'Häfen ⚓' } });
  const { name, short_name: short, description, scope } = site.manifest;
  assert.deepEqual([name, short, description, scope], ['harbours', 'Häfen ⚓', 'Häfen', '/']);
  assert.deepEqual(linksIn(site.files['index.html']), [linkTo(`/${NAME}`)]);
  assert.match(site.files['index.html'], /<head>.*<link.*<\/head>/);
  assert.match(site.files[path.join('bare', 'index.html')], /<link.*<h1>/);
  assert.equal(site.files['part.html'], pages['part.html']);
  assert.deepEqual(await command({ manifest: { short_name: 'Häfen ⚓' } }), site);
});

test('manifest: the development server has it too', async (t) => {
  const config = { base: '/app/', configFile: false, logLevel: 'silent', root: await makeFolder() };
  const plugins = [serviceWorker({ manifest: { name: 'Harbours' } })];
  const options = { middlewareMode: true, watch: null, ws: false };
  const vite = await createServer({ ...config, plugins, server: options });
  const server = createHttpServer(vite.middlewares);
  t.after(() => (server.close().closeAllConnections(), vite.close()));
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const get = (url) => fetch(`http://127.0.0.1:${server.address().port}${url}`);
  assert.deepEqual(linksIn(await (await get('/app/')).text()), [linkTo(`/app/${NAME}`)]);
  assert.equal((await (await get(`/app/${NAME}`)).json()).name, 'Harbours');
});

test('manifest: a wrong value throws immediately, and names its place', () => {
  for (const [manifest, message] of [
    ...[true, null, 'manifest.json', [], Promise.resolve({})].map((one) => [one, /^manifest is/]),
    [{ icons: ['icon.png'] }, /^manifest\.icons is/],
    [{ icons: [{ url: 'icon.png' }] }, /^manifest\.icons\[0\]\.src is undefined/],
    [{ shortcuts: {} }, /^manifest\.shortcuts is/],
    [{ shortcuts: [{ icons: [{ src: '' }] }] }, /^manifest\.shortcuts\[0\]\.icons\[0\]\.src/],
    [{ scope_extensions: ['a.example'] }, /^manifest\.scope_extensions is/],
  ]) {
    const code = 'ERR_CACHE_INVALID_ARGUMENT';
    assert.throws(() => serviceWorker({ manifest }), { code, message });
  }
});
