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
  const modules = { 'worker.js': { type: 'esm', contents: outputFiles[0].text } };
  const [owner] = NAMES;
  const workers = NAMES.map((name) => ({
    config: {
      name,
      compatibilityDate: '2026-12-01',
      manifest: { mainModule: 'worker.js', modules },
      env: { CACHE: { type: 'durable-object', worker: owner, exportName: 'CacheRows' } },
      exports: name === owner ? { CacheRows: { type: 'durable-object', storage: 'sqlite' } } : {},
    },
  }));
  const miniflare = new Miniflare({ cf: false, enableDevRegistry: false, workers });
  const isolates = await Promise.all(NAMES.map((name) => miniflare.getWorker(name)));
  return {
    fetch: (isolate, path, init) => isolates[isolate].fetch(`http://localhost${path}`, init),
    close: () => miniflare.dispose(),
  };
}
