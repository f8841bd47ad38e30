/** The warning for an app whose routes store little, because it never names its user. */

import { REFILL } from '../../base/browser-user.js';
import { listFiles, type Build } from './manifest.js';
import { fs, path } from './node.js';
import type { Settings } from './options.js';

/**
 * Texts that only the code of `setUser` has together, and one that only `route` has. Strings and
 * properties outlast minifying, and bundlers drop them with an unused function.
 */
const OF_SET_USER = [REFILL, 'getRegistrations'];
const OF_ROUTE = 'warned:';

/** Warns if a worker has routes, and no script has `setUser`. `own` is a custom worker's code. */
export function warnWithoutSetUser(build: Build, settings: Settings, own?: string): void {
  const needsUser = settings.routes.some(
    ({ config }) => config.name !== 'NetworkOnly' && config.fetchOptions?.credentials !== 'omit',
  );
  if (!needsUser && !own?.includes(OF_ROUTE)) {
    return;
  }
  const hasSetUser = (name: string): boolean => {
    const code = fs.readFileSync(path.resolve(build.outDir, name), 'latin1');
    return OF_SET_USER.every((text) => code.includes(text));
  };
  const scripts = [...listFiles(build.outDir).keys()].filter(
    (name) => /\.([cm]?js|html)$/.test(name) && name !== settings.fileName,
  );
  if (!scripts.some(hasSetUser)) {
    build.warn(
      'the worker has routes, but the app never imports setUser. So they store a response to a ' +
        'request with cookies only if it has Cache-Control: public with a max-age. Await ' +
        "setUser(user?.id ?? null) from 'tidecache/register' at each start, sign-in and " +
        "sign-out, or setUser('everybody') if the site has no accounts",
    );
  }
}
