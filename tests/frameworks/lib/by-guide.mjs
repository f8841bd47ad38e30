/** Builds a framework's site by its line in docs/http/service-worker.md, and visits it. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import { startChromium } from '../../lib/browsers/browsers.mjs';
import { untilInPage } from '../../lib/browsers/page-waits.mjs';
import { findUpdate, firstVisit, startStaticHost } from '../../lib/browsers/static-host.mjs';
import { inRoot, run, write } from '../../lib/projects/project.mjs';

/** The newest frameworks do not run in Node 20. */
const PATH = [inRoot('node_modules/node-24/bin'), process.env.PATH].join(path.delimiter);
const env = {
  PATH,
  ASTRO_TELEMETRY_DISABLED: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NUXT_TELEMETRY_DISABLED: '1',
};

/** Runs npm in a project. */
export const npm = (cwd, ...words) => run('npm', words, { cwd, env });

/**
 * Asserts that the site in `root` works offline after one visit, also after a deployment.
 * `filesOf(version)` returns its sources. The home page links to `about`, whose heading has the
 * version, and sets `globalThis.isStarted` once the framework runs.
 */
export async function checkSite(t, name, root, filesOf) {
  const guide = await readFile(inRoot('docs/http/service-worker.md'), 'utf8');
  const [, script, folder] = new RegExp(`^\\| ${name} .+\`(.+ (\\S+))\` \\|$`, 'm').exec(guide);
  const host = await startStaticHost(t, path.join(root, folder));
  const deploy = async (version) => {
    await write(root, filesOf(version));
    await npm(root, 'exec', '--call', script);
    host.isDown = false;
  };
  await deploy('one');
  const browser = await startChromium();
  const tab = await firstVisit(t, browser, host.url).finally(() => t.after(() => browser.close()));
  const errors = [];
  tab.on('pageerror', (error) => errors.push(error.message));
  tab.on('console', (message) => /hydrat/i.test(message.text()) && errors.push(message.text()));
  const showsOffline = async (version) => {
    host.isDown = true;
    const heading = tab.locator('h1', { hasText: `about ${version}` });
    await tab.goto(host.url);
    await tab.waitForFunction(() => globalThis.isStarted);
    await tab.getByRole('link', { name: 'more' }).click();
    await heading.waitFor();
    await tab.goto(`${host.url}/about`);
    await heading.waitFor();
  };
  await showsOffline('one');

  await deploy('two');
  await findUpdate(tab);
  await untilInPage(tab, async () => (await navigator.serviceWorker.ready).waiting !== null);
  await tab.evaluate(async () => {
    (await navigator.serviceWorker.ready).waiting.postMessage({ type: 'SKIP_WAITING' });
    await new Promise((resolve) => (navigator.serviceWorker.oncontrollerchange = resolve));
  });
  await showsOffline('two');
  assert.deepEqual(errors, []);
}
