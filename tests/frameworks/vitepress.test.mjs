/** The guide to service workers with VitePress, which the site of the documentation installs. */
import { mkdir, symlink } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';

import { inRoot, makeProject } from '../lib/projects/project.mjs';
import { checkSite } from './lib/by-guide.mjs';

const HOME = `<script setup>
import { onMounted } from 'vue';
onMounted(() => (globalThis.isStarted = true));
</script>

[more](/about)`;

test('a VitePress site works offline after one visit, and after a deployment', async (t) => {
  const root = await makeProject('vitepress');
  const link = (to, name) => symlink(to, path.join(root, 'node_modules', name));
  await mkdir(path.join(root, 'node_modules/.bin'));
  await link('../tidecache/cli.mjs', '.bin/tidecache');
  for (const name of ['vitepress', 'vue', '.bin/vitepress']) {
    await link(inRoot('target/docs-site/node_modules', name), name);
  }
  await checkSite(t, 'VitePress', root, (version) => ({
    'index.md': HOME,
    'about.md': `# about ${version}`,
  }));
});
