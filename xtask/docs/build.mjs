/**
 * Builds the documentation site in target/docs, which any static server can serve:
 *
 * 1. The reference is regenerated (reference.mjs). docs/ and the README become pages (pages.mjs),
 *    which the sidebar lists (sidebar.mjs).
 * 2. VitePress renders them to HTML, with a client-side search.
 * 3. rustdoc's pages go below rust/, the playground below play/.
 * 4. Every link is checked (links.mjs); a broken one fails.
 *
 *     cargo xtask docs
 *     DOCS_BASE=/tidecache/ cargo xtask docs      for a site below that path
 */
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';

import { brokenLinks } from './links.mjs';
import { firstExample, writePages } from './pages.mjs';
import { writeReference } from './reference.mjs';
import { sidebar } from './sidebar.mjs';
import { inRoot, run, tools } from './tools.mjs';

/** The output folder of the site. */
export const site = inRoot('target/docs');

/** Builds the site with these crate features. Returns the numbers of checked links and files. */
export async function build(features = 'client') {
  const pages = path.join(tools, 'pages');
  await rm(pages, { recursive: true, force: true });
  await mkdir(path.join(pages, '.vitepress'), { recursive: true });
  const own = (name) => inRoot('xtask/docs', name);
  const settings = (name) => path.join(pages, '.vitepress', name);
  await cp(own('config.mjs'), settings('config.mjs'));
  await cp(own('theme'), settings('theme'), { recursive: true });
  await cp(inRoot('www/style/palette.css'), settings('theme/palette.css'));
  await writeFile(settings('sidebar.json'), JSON.stringify(sidebar(await writePages(pages))));
  await writeFile(settings('theme/first-example.md'), await firstExample());
  await rm(site, { recursive: true, force: true });
  const vitepress = path.join(tools, 'node_modules/vitepress/bin/vitepress.js');
  const rust = ['doc', '--quiet', '--no-deps', '--lib', '--features', features];
  await Promise.all([
    run('cargo', rust, { env: { RUSTDOCFLAGS: '-Dwarnings' } }),
    run(process.execPath, [vitepress, 'build', pages], {
      cwd: tools,
      env: { DOCS_OUT: site, NODE_ENV: 'production' },
    }),
  ]);
  await cp(inRoot('target/doc'), path.join(site, 'rust'), { recursive: true });
  await cp(inRoot('www/dist'), path.join(site, 'play'), { recursive: true });
  const { complaints, checked, pages: count } = await brokenLinks(site, process.env.DOCS_BASE);
  if (complaints.length > 0) throw new Error(`broken links:\n${complaints.join('\n')}`);
  return { checked, count };
}

if (import.meta.main) {
  writeReference();
  const { checked, count } = await build();
  console.log(`target/docs: ${count} files, ${checked} links and none of them broken`);
}
