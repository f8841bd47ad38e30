/** Random walks over a site with a generated worker, beside the same site without one. */
import { after, describe, test } from 'node:test';

import { makeProject } from '../lib/projects/project.mjs';
import { longer, seeds } from '../lib/random.mjs';
import { BROWSERS, buildSite } from './lib/session-site.mjs';
import { walkSite, WITHOUT_ROUTES } from './lib/walk-site.mjs';

const project = await makeProject('worker-walk');
const routes = [{ match: '/api/*', strategy: 'CacheFirst' }];
const options = (version) => (version === WITHOUT_ROUTES ? {} : { routes });
const builds = {
  plugin: await buildSite(project, 'plugin', { options }),
  command: await buildSite(project, 'command', { options }),
  none: await buildSite(project, 'none'),
};

for (const name of longer(['Chromium'], ['Chromium', 'Firefox'])) {
  describe('a site with a worker shows what it shows without one', () => {
    let started;
    after(async () => (await started)?.close());
    for (const seed of seeds(2)) {
      const maker = seed % 2 === 0 ? 'command' : 'plugin';
      const namesUsers = seed % 4 < 2;
      const app = `the worker of the ${maker}, ${namesUsers ? 'with' : 'without'} setUser`;
      test(`${name}: walk ${seed}, with ${app}`, async (t) => {
        const sites = [builds[maker], builds.none];
        const walk = { sites, seed, rounds: longer(2, 6), namesUsers };
        await walkSite(t, await (started ??= BROWSERS[name]()), walk);
      });
    }
  });
}
