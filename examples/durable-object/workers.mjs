/** Bundles a worker and runs it in workerd, Cloudflare's runtime, as Wrangler would. */
import { fileURLToPath } from 'node:url';

import { build } from 'esbuild';
import { Miniflare } from 'miniflare';

const NAMES = ['first', 'second'];

/** Starts two isolates of the worker in `file`, which share the `CACHE` binding. */
export async function startWorkers(file) {
  const { outputFiles } = await build({
    bundle: true,
    conditions: ['workerd', 'worker', 'browser'],
    entryPoints: [fileURLToPath(file)],
    external: ['cloudflare:workers'],
    format: 'esm',
    platform: 'neutral',
    write: false,
  });
  const miniflare = new Miniflare({
    cf: false,
    workers: NAMES.map((name) => ({
      name,
      compatibilityDate: '2026-07-01',
      modules: [{ type: 'ESModule', path: 'worker.js', contents: outputFiles[0].text }],
      durableObjects: { CACHE: { className: 'CacheRows', scriptName: NAMES[0], useSQLite: true } },
    })),
  });
  const isolates = await Promise.all(NAMES.map((name) => miniflare.getWorker(name)));
  return {
    fetch: (isolate, path, init) => isolates[isolate].fetch(`http://localhost${path}`, init),
    close: () => miniflare.dispose(),
  };
}
