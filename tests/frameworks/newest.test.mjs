/**
 * The guide to service workers with more frameworks, each in an empty project. There is no lock
 * file: the guide has to work with the versions that its readers install.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';

import { tarball, write } from '../lib/projects/project.mjs';
import { checkSite, npm } from './lib/by-guide.mjs';

const START = '() => { globalThis.isStarted = true; }';

const astro = (version) => ({
  'src/pages/index.astro': `<html><body><a href="/about">more</a>
    <script>(${START})();</script></body></html>`,
  'src/pages/about.astro': `<h1>about ${version}</h1>`,
});

const next = (version) => ({
  'next.config.js': "export default { output: 'export' };",
  'app/layout.jsx': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/page.jsx': `'use client';
    import Link from 'next/link';
    export default () => <Link href="/about" ref={${START}}>more</Link>;`,
  'app/about/page.jsx': `export default () => <h1>about ${version}</h1>;`,
});

const nuxt = (version) => ({
  'nuxt.config.js': 'export default {};',
  'app/pages/index.vue': `<script setup>onMounted(${START});</script>
    <template><NuxtLink to="/about">more</NuxtLink></template>`,
  'app/pages/about.vue': `<script setup>const { data } = await useFetch('/api/version');</script>
    <template><h1>about {{ data }}</h1></template>`,
  'server/api/version.js': `export default defineEventHandler(() => '${version}');`,
});

const reactRouter = (version) => ({
  'vite.config.js': `import { reactRouter } from '@react-router/dev/vite';
    export default { plugins: [reactRouter()] };`,
  'react-router.config.js': 'export default { ssr: false };',
  'app/root.jsx': `import { Outlet, Scripts } from 'react-router';
    export const Layout = ({ children }) =>
      <html><head><meta charSet="utf-8" /></head><body>{children}<Scripts /></body></html>;
    export default () => <Outlet />;`,
  'app/routes.js': `import { index, route } from '@react-router/dev/routes';
    export default [index('home.jsx'), route('about', 'about.jsx')];`,
  'app/home.jsx': `import { Link } from 'react-router';
    export default () => <Link to="/about" ref={${START}}>more</Link>;`,
  'app/about.jsx': `export default () => <h1>about ${version}</h1>;`,
});

const svelteKit = (version) => ({
  'vite.config.js': `import adapter from '@sveltejs/adapter-static';
    import { sveltekit } from '@sveltejs/kit/vite';
    export default { plugins: [sveltekit({ adapter: adapter() })] };`,
  'src/app.html': `<!doctype html><html><head>%sveltekit.head%</head>
    <body><div>%sveltekit.body%</div></body></html>`,
  'src/routes/+layout.js': 'export const prerender = true;',
  'src/routes/+page.svelte': `<script>$effect(${START});</script><a href="/about">more</a>`,
  'src/routes/about/+page.server.js': `export const load = () => ({ version: '${version}' });`,
  'src/routes/about/+page.svelte': `<script>const { data } = $props();</script>
    <h1>about {data.version}</h1>`,
});

for (const [name, filesOf, needs] of [
  ['Astro', astro, 'astro'],
  ['Next.js', next, 'next react react-dom'],
  ['Nuxt', nuxt, 'nuxt'],
  [
    'React Router',
    reactRouter,
    'react-router @react-router/dev @react-router/node react react-dom isbot vite',
  ],
  [
    'SvelteKit',
    svelteKit,
    '@sveltejs/kit @sveltejs/adapter-static @sveltejs/vite-plugin-svelte svelte vite',
  ],
]) {
  test(`a site by ${name} works offline after one visit, and after a deployment`, async (t) => {
    const root = await mkdtemp(path.join(tmpdir(), 'tidecache-framework-'));
    t.after(() => rm(root, { recursive: true }));
    await write(root, { 'package.json': '{ "private": true, "type": "module" }' });
    const packages = needs.split(' ');
    await npm(root, 'install', '--no-audit', '--ignore-scripts', tarball, ...packages);
    const { dependencies } = JSON.parse(await readFile(path.join(root, 'package.json')));
    t.diagnostic(`${packages[0]} ${dependencies[packages[0]]}`);
    await checkSite(t, name, root, filesOf);
  });
}
