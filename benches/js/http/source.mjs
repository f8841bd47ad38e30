/** Loads the unexported internals of `tidecache/http` for its benchmarks. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { build } from 'esbuild';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '../../..');

/** Resolves with `openIndex` and `Rules`, using the WebAssembly modules of the last build. */
export async function loadInsides() {
  const manifest = await readFile(path.join(root, 'pkg/package.json'), 'utf8');
  const { version } = JSON.parse(manifest);
  const { outputFiles } = await build({
    bundle: true,
    define: { PACKAGE_VERSION: JSON.stringify(version) },
    format: 'esm',
    platform: 'neutral',
    target: 'es2022',
    write: false,
    stdin: {
      contents: `export { openIndex } from './storage/records.ts';
        export { Rules } from './rules/rules.ts';
        export { httpModule } from './rules/module.ts';`,
      resolveDir: path.join(root, 'src/ts/http'),
      // The TypeScript loader would treat a missing export as a type, and report no error.
      loader: 'js',
    },
  });
  const code = Buffer.from(outputFiles[0].contents).toString('base64');
  const insides = await import(`data:text/javascript;base64,${code}`);
  const bytes = await readFile(path.join(root, 'pkg/http.wasm'));
  insides.httpModule.moduleSource = () => bytes;
  return insides;
}

/** Imports `tidecache/http` from the last build. */
export function loadPackage() {
  return import(new URL('../../../pkg/http.js', import.meta.url));
}
