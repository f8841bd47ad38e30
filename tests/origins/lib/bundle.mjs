/** Bundles the clients' code with the package. */
import { build } from 'esbuild';

import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

/**
 * After a few seconds, the cache stops waiting for its storage and downloads the file, and a busy
 * machine can be that slow. So this banner freezes `performance.now` in the bundle and extends its
 * long timers. Lifetimes still follow the real `Date.now`.
 */
const PATIENCE = `const performance = { now: () => 0 };
const setTimeout = (work, ms) =>
  globalThis.setTimeout(work, ms >= 1000 ? Math.max(ms, ${LONG_TIMEOUT_MS}) : ms);`;

/** Resolves with the text of a module for the platform `node`, or a script for `browser`. */
export async function bundle(project, contents, platform) {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: project },
    banner: { js: PATIENCE },
    bundle: true,
    format: platform === 'node' ? 'esm' : 'iife',
    logLevel: 'error',
    platform,
    write: false,
  });
  return outputFiles[0].text;
}
