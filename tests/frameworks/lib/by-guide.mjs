/** Builds a site by its line in docs/http/service-worker-frameworks.md, and checks its life. */
import assert from 'node:assert/strict';
import { cp, readFile } from 'node:fs/promises';
import path from 'node:path';

import { startChromium, startFirefox } from '../../lib/browsers/browsers.mjs';
import { inRoot, run, write } from '../../lib/projects/project.mjs';
import { liveThrough } from './life.mjs';

const env = {
  ASTRO_TELEMETRY_DISABLED: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NUXT_TELEMETRY_DISABLED: '1',
};

/**
 * What a visitor gets in each case: a working version, and never a mixture. life.mjs
 * explains the four results.
 */
const TABLE = {
  'first visit': 'old old old old',
  'no network': 'old old old old',
  'silent host': 'old old old old',
  'status 503': 'old old old old',
  deployment: 'old old old old',
  update: 'new new new new',
  'update, no network': 'new new new new',
};

const BROWSERS = { Chromium: startChromium, Firefox: startFirefox };

/** Runs npm in a project. */
export const npm = (cwd, ...words) => run('npm', words, { cwd, env });

/** Builds both versions of a site of sites.mjs in the project `root`, and asserts its table. */
export async function checkSite(t, site, root) {
  const guide = await readFile(inRoot('docs/http/service-worker-frameworks.md'), 'utf8');
  const row = new RegExp(`^\\| ${site.name} \\|(.+)\\| \`(.+)\` \\|$`, 'm');
  const [, settings, script] = row.exec(guide);
  const [, output] = /tidecache service-worker (\S+)/.exec(script);
  const options = /`(appShell: .+?)`/.exec(settings)?.[1] ?? '';
  const folders = { old: path.join(root, '.old'), new: path.join(root, '.new') };
  for (const [version, folder] of Object.entries(folders)) {
    await write(root, {
      ...site.filesOf(version),
      'sw.config.mjs': `export default {${options}};`,
    });
    await npm(root, 'exec', '--call', script);
    await cp(path.join(root, output), folder, { recursive: true });
  }
  await checkLife(t, site, folders);
}

/** Asserts the table of a site, whose two built versions are in `folders`. */
export async function checkLife(t, site, folders) {
  for (const [name, start] of Object.entries(BROWSERS)) {
    const browser = await start();
    const table = await liveThrough(t, browser, site, folders).finally(() => browser.close());
    for (const line of Object.entries(table)) t.diagnostic(`${name}, ${line.join(': ')}`);
    assert.deepEqual(table, TABLE, name);
  }
}
