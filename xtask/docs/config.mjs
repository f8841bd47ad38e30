/** VitePress's settings. build.mjs puts this file beside the pages it has gathered. */
import { readFileSync } from 'node:fs';

import { defineConfig } from 'vitepress';

/** Makes the anchors that the repository's own view of Markdown makes. */
function slugify(text) {
  return text
    .trim()
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\p{M}_ -]/gu, '')
    .replaceAll(' ', '-');
}

/**
 * Says how much a page counts in the search: guides first; the single pages of the API, those for
 * who comes from another cache, figures and the project's own papers last, and Rust after JavaScript.
 * It runs in the browser, from its text alone.
 */
function boostDocument(address) {
  if (/\/(?:guides\/|start\.)/.test(address)) return 4;
  if (/\/rust[.-]/.test(address)) return 0.5;
  const last = /\/(?:api[./]|from-|benchmarks|changelog|contributing|design|security)/;
  return last.test(address) ? 0.2 : 1;
}

const page = (text, link) => ({ text, link });

export default defineConfig({
  title: 'tidecache',
  description: 'A cache for one process, for a cluster and for HTTP responses',
  base: process.env.DOCS_BASE ?? '/',
  outDir: process.env.DOCS_OUT,
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  // The address of a page is its file: any static server will do.
  cleanUrls: false,
  markdown: {
    theme: { light: 'github-light-high-contrast', dark: 'github-dark-high-contrast' },
    anchor: { slugify },
    toc: { slugify },
    headers: { slugify },
  },
  themeConfig: {
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { miniSearch: { searchOptions: { boostDocument } } },
    },
    nav: [
      page('Start', '/start'),
      page('Why', '/why'),
      page('API', '/api.html'),
      page('Types', '/api/index'),
      { ...page('Rust', '/rust/tidecache/index.html'), target: '_self' },
      page('Playground', '/playground'),
    ],
    sidebar: JSON.parse(readFileSync(new URL('sidebar.json', import.meta.url), 'utf8')),
  },
});
