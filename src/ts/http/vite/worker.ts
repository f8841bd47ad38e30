/** The scripts that the plugin writes: the worker with its manifest, and its registration. */

import { build, type OutputFile, type ResolvedConfig } from 'vite';

import { wrongType } from '../../base/errors.js';
import { makeManifest, type Build, type Manifest } from './manifest.js';
import { fs, path } from './node.js';
import type { Settings } from './options.js';

/** The code of `http/flow/built-worker.ts` as one module. */
declare const WORKER_RUNTIME: string;

/** Where the source is looked for by default. */
const SOURCES = ['src/sw.ts', 'src/sw.js'];
/** The placeholder for the manifest in the source. */
const PLACEHOLDER = 'self.__WB_MANIFEST';
/** Its name after bundling. Unlike the placeholder, no comment or message has this text. */
const VARIABLE = '__TIDECACHE_MANIFEST__';

/** Writes the worker of a build, and logs it. `plugins` apply to the app's own worker source. */
export async function writeWorker(
  app: Build,
  settings: Settings,
  plugins: unknown[],
): Promise<void> {
  const { config, outDir } = app;
  const { fileName } = settings;
  const file = path.resolve(outDir, fileName);
  if (settings.remove) {
    fs.writeFileSync(file, (await generate(config, 'runtime.removeWorker();')).code!);
    config.logger.info(`tidecache: ${fileName} removes itself and its caches`);
    return;
  }
  const source = findSource(config, settings);
  const { entries, bytes, pages } = await makeManifest(app, settings);
  const { code = '', map } = await (source === undefined
    ? generate(config, servingScript(pages, settings))
    : bundle(config, source, plugins));
  if (!code.includes(VARIABLE)) {
    throw wrongType(
      `${source!} does not use ${PLACEHOLDER}, which stands for the files of the build; add ` +
        `\`cache.precache(${PLACEHOLDER})\``,
    );
  }
  let text = `const ${VARIABLE}=${JSON.stringify(entries)};${SKIP_WAITING}\n${code}`;
  if (map) {
    // The semicolon skips the line that was added.
    const moved = { ...(JSON.parse(JSON.stringify(map)) as object), mappings: `;${map.mappings}` };
    fs.writeFileSync(`${file}.map`, JSON.stringify({ ...moved, file: fileName }));
    text += config.build.sourcemap === 'hidden' ? '' : `\n//# sourceMappingURL=${fileName}.map\n`;
  }
  fs.writeFileSync(file, text);
  const size = `${(bytes / 1000).toFixed(1)} kB`;
  config.logger.info(`tidecache: ${fileName} precaches ${entries.length} files, ${size}`);
}

/** Returns the whole path of the worker's source; `undefined` if the worker is to be generated. */
function findSource({ root, publicDir }: ResolvedConfig, settings: Settings): string | undefined {
  const { source, fileName, appShell, offlinePage } = settings;
  const files = (source === undefined ? SOURCES : [source]).map((one) => path.resolve(root, one));
  const found = files.find((file) => fs.existsSync(file));
  if (found === undefined && source !== undefined) {
    throw wrongType(`there is no service worker at ${files[0]!}; correct the option source`);
  }
  if (found === undefined && publicDir !== '' && fs.existsSync(path.resolve(publicDir, fileName))) {
    throw wrongType(`${publicDir} has a ${fileName}; give it as the option source, or delete it`);
  }
  if (found !== undefined && (appShell || offlinePage)) {
    throw wrongType(
      `appShell and offlinePage are for a generated worker; give them to cache.handler in ${found}`,
    );
  }
  return found;
}

/** Returns the source of a generated worker. */
function servingScript(pages: Manifest['pages'], { except }: Settings): string {
  const literals = except.map((one) => (typeof one === 'string' ? JSON.stringify(one) : one));
  const matchers = literals.map((one) => `runtime.matcherOf(${String(one)})`).join();
  const options = `{ ...${JSON.stringify(pages)}, except: [${matchers}] }`;
  return `runtime.serveFiles(${PLACEHOLDER}, ${options});`;
}

/** Bundles a script that calls the runtime. Of the app's settings only the target applies. */
function generate(config: ResolvedConfig, script: string): Promise<OutputFile> {
  const resolveId = (id: string): string => (id === 'runtime' ? '\0runtime' : '\0worker');
  const load = (id: string): string =>
    id === '\0runtime' ? WORKER_RUNTIME : `import * as runtime from 'runtime';${script}`;
  const options = { ...config.build, minify: true, sourcemap: false };
  const plugin = { name: 'tidecache:runtime', enforce: 'pre', resolveId, load };
  return bundle({ ...config, define: {}, resolve: {}, build: options }, 'worker.js', [plugin]);
}

/**
 * Bundles the source as one classic script, which every browser runs as a worker. Library mode
 * inlines its assets and omits Vite's helpers for pages.
 */
async function bundle(
  config: ResolvedConfig,
  entry: string,
  plugins: unknown[],
): Promise<OutputFile> {
  const { root, base, mode, envDir, envPrefix, resolve } = config;
  const { outDir, target, minify, sourcemap } = config.build;
  const results = await build({
    ...{ root, base, mode, envDir, envPrefix, resolve },
    configFile: false,
    publicDir: false,
    logLevel: 'warn',
    plugins,
    define: {
      // Vite leaves these in a library, and a worker has no `process`.
      'process.env.NODE_ENV': JSON.stringify(config.isProduction ? 'production' : 'development'),
      'process.env': '{}',
      ...config.define,
      [PLACEHOLDER]: VARIABLE,
    },
    build: {
      ...{ outDir, target, minify },
      lib: { entry, formats: ['iife'], name: 'sw', fileName: () => 'sw.js' },
      sourcemap: sourcemap && 'hidden',
      emptyOutDir: false,
      write: false,
    },
  });
  return [results].flat()[0]!.output[0]!;
}

/** Lets a waiting worker take over when a page asks, by the message that Workbox uses too. */
const SKIP_WAITING =
  'self.addEventListener("message",e=>{e.data&&e.data.type==="SKIP_WAITING"&&self.skipWaiting()});';

/**
 * The script that the development server sends as the worker. A worker that is left from a build
 * serves that build's pages, so no code of the app can remove it. But the browser looks for a new
 * version after each navigation and finds this one, which removes itself and reloads the tabs.
 * Unlike `removeWorker` it needs no build, and leaves the caches for the next preview.
 * It drops the fragment, because a navigation to the same URL with one would only scroll.
 */
export const REMOVING_WORKER = `// tidecache/vite: there is no service worker in development.
addEventListener('install', () => skipWaiting());
addEventListener('activate', (event) => event.waitUntil(remove()));
async function remove() {
  const tabs = await clients.matchAll({ type: 'window' });
  await registration.unregister();
  for (const tab of tabs) tab.navigate(tab.url.split('#')[0]).catch(() => {});
}
`;

/**
 * Returns the script that registers the worker beside it. It is a file, because a
 * Content-Security-Policy may forbid inline scripts. It waits for `load`, so that precaching does
 * not slow the first visit. If it comes from a CDN, the worker is at the root of the page's origin.
 */
export function registeringScript(fileName: string): string {
  return `{
  const beside = new URL('${fileName}', document.currentScript.src);
  const url = beside.origin === location.origin ? beside : '/${fileName}';
  const register = async () => navigator.serviceWorker?.register(url);
  addEventListener('load', () => register().catch(console.warn));
}
`;
}
