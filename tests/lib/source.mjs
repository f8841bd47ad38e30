/** Imports internal modules of src/ts, for the few tests that need them in isolation. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import { build } from 'esbuild';

const folder = path.resolve(import.meta.dirname, '../../src/ts');

/** Imports a file of src/ts, bundled; `names` are exported too. `options` are esbuild's. */
export function loadSource(file, names = [], options = {}) {
  const entry = path.join(folder, file);
  return load({ entryPoints: [entry], plugins: [exportingMore(entry, names)], ...options });
}

/** Imports files of src/ts in one bundle, each as a property; `plugins` are esbuild's. */
export function loadSources(files, plugins = []) {
  const exports = Object.entries(files).map(
    ([name, file]) => `export * as ${name} from './${file}';`,
  );
  return load({ stdin: { contents: exports.join('\n'), resolveDir: folder }, plugins });
}

async function load(options) {
  const manifest = JSON.parse(await readFile(path.join(folder, '../../pkg/package.json'), 'utf8'));
  const { outputFiles } = await build({
    bundle: true,
    define: { PACKAGE_VERSION: JSON.stringify(manifest.version) },
    format: 'esm',
    platform: 'neutral',
    target: 'es2022',
    write: false,
    ...options,
  });
  const code = Buffer.from(outputFiles[0].contents).toString('base64');
  return import(`data:text/javascript;base64,${code}`);
}

function exportingMore(entry, names) {
  return {
    name: 'exporting-more',
    setup({ onLoad }) {
      onLoad({ filter: /\.ts$/ }, async ({ path: file }) => {
        const text = await readFile(file, 'utf8');
        const more = file === entry && names.length > 0 ? `\nexport { ${names.join(', ')} };` : '';
        return { contents: text + more, loader: 'ts' };
      });
    },
  };
}
