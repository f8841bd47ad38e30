/** Bundles the worker's source by a build of its own, and writes it with the manifest. */

import { build, type OutputFile, type ResolvedConfig } from 'vite';

import { wrongType } from '../base/errors.js';
import type { PrecacheEntry } from '../http/rules/types.js';
import { fs, path } from './node.js';
import { SKIP_WAITING } from './scripts.js';

/** Where the source is looked for by default. */
const SOURCES = ['src/sw.ts', 'src/sw.js'];
/** What stands for the manifest in the source. */
const PLACEHOLDER = 'self.__WB_MANIFEST';
/** What the bundler makes of it. Unlike the placeholder, no comment or message has this text. */
const VARIABLE = '__TIDECACHE_MANIFEST__';

/** What a worker is made of. */
export interface WorkerParts {
  readonly source: string;
  readonly fileName: string;
  readonly entries: readonly PrecacheEntry[];
  /** Plugins of Vite for this build. */
  readonly plugins: readonly unknown[];
}

/** Returns the whole path of the worker's source; throws if there is no such file. */
export function findSource(root: string, source: string | undefined): string {
  const files = (source === undefined ? SOURCES : [source]).map((one) => path.resolve(root, one));
  const found = files.find((file) => fs.existsSync(file));
  if (found === undefined) {
    throw wrongType(
      `there is no service worker at ${files.join(' or ')}; write it there, or give its path as ` +
        'the option source',
    );
  }
  return found;
}

/** Writes the worker to `outDir`; throws if it does not use the manifest. */
export async function writeWorker(
  config: ResolvedConfig,
  outDir: string,
  parts: WorkerParts,
): Promise<void> {
  const { source, fileName, entries } = parts;
  const { code = '', map } = await bundle(config, parts);
  if (!code.includes(VARIABLE)) {
    throw wrongType(
      `${source} does not use ${PLACEHOLDER}, which stands for the files of the build; add ` +
        `\`cache.precache(${PLACEHOLDER})\``,
    );
  }
  const file = path.resolve(outDir, fileName);
  let text = `const ${VARIABLE}=${JSON.stringify(entries)};${SKIP_WAITING}\n${code}`;
  if (map) {
    // The semicolon skips the line that was added.
    const moved = { ...(JSON.parse(JSON.stringify(map)) as object), mappings: `;${map.mappings}` };
    fs.writeFileSync(`${file}.map`, JSON.stringify(moved));
    text += config.build.sourcemap === 'hidden' ? '' : `\n//# sourceMappingURL=${fileName}.map\n`;
  }
  fs.writeFileSync(file, text);
}

/**
 * Returns the source as one classic script, which every browser runs as a worker. As a library it
 * has its assets inside, and none of Vite's helpers for pages.
 */
async function bundle(config: ResolvedConfig, parts: WorkerParts): Promise<OutputFile> {
  const { root, base, mode, envDir, envPrefix, resolve } = config;
  const { outDir, target, minify, sourcemap } = config.build;
  const results = await build({
    ...{ root, base, mode, envDir, envPrefix, resolve },
    configFile: false,
    publicDir: false,
    logLevel: 'warn',
    plugins: parts.plugins,
    define: {
      // Vite leaves these in a library, and a worker has no `process`.
      'process.env.NODE_ENV': JSON.stringify(config.isProduction ? 'production' : 'development'),
      'process.env': '{}',
      ...config.define,
      [PLACEHOLDER]: VARIABLE,
    },
    build: {
      ...{ outDir, target, minify },
      lib: { entry: parts.source, formats: ['iife'], name: 'sw', fileName: () => parts.fileName },
      sourcemap: sourcemap && 'hidden',
      emptyOutDir: false,
      write: false,
    },
  });
  return [results].flat()[0]!.output[0]!;
}
