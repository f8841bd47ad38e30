/** Runs a bundled worker in Miniflare. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';

import { Miniflare } from 'miniflare';

import { TODAY } from '../projects/workerd.mjs';

/** Returns the manifest of a bundle: the file `script`, and the WebAssembly files beside it. */
export function manifestOf(script) {
  const [modulesRoot, mainModule] = [path.dirname(script), path.basename(script)];
  const modules = { [mainModule]: { type: 'esm', contents: readFileSync(script, 'utf8') } };
  for (const name of readdirSync(modulesRoot).filter((name) => name.endsWith('.wasm'))) {
    modules[name] = { type: 'wasm', contents: readFileSync(path.join(modulesRoot, name)) };
  }
  return { mainModule, modulesRoot, modules };
}

/** Returns the `env` of a worker that has these text variables. */
export const textBindings = (variables) =>
  Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [name, { type: 'text', value }]),
  );

/** Starts one worker. `config` and `dev` are Miniflare's options of a worker. */
export const startMiniflare = (config, dev) =>
  new Miniflare({
    // Otherwise Miniflare downloads the `cf` object of its requests.
    cf: false,
    // The registry is in the user's home folder, and links workers of all processes by name.
    enableDevRegistry: false,
    workers: [{ config: { name: 'app', compatibilityDate: TODAY, ...config }, dev }],
  });
