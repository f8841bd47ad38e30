/**
 * The errors for the options and modules of vite-plugin-pwa and Workbox. Each names the
 * replacement, so that an app can move over without the manual.
 */

import { wrongType } from '../../base/errors.js';

type Options = Readonly<Record<string, unknown>>;
/** What to do instead of an option: a text, or a function of its value and the other options. */
type Advice = string | ((value: unknown, options: Options) => string);
type Table = Readonly<Record<string, Advice>>;

const UNNEEDED = 'remove it';
const OWN_WORKER = 'it needs your own worker, the option source';
const FROM_VITE = "remove it; the plugin follows Vite's base and build.outDir";
const WHOLE_URL = "a RegExp sees the whole URL, so write '/api/*' for /^\\/api\\//";

/** Returns a value as code. */
function code(value: unknown): string {
  if (Array.isArray(value)) {
    return `[${value.map(code).join(', ')}]`;
  }
  return typeof value === 'string' ? `'${value}'` : String(value);
}

const renamed = (name: string) => (value: unknown) => `write ${name}: ${code(value)}`;
const flag = (text: string) => (value: unknown) => (value ? `write ${text}` : UNNEEDED);

/** The options in `workbox` and `injectManifest`, which Workbox's own tools have at the top. */
const WORKBOX: Table = {
  additionalManifestEntries: `add the files to the build, or ${OWN_WORKER}`,
  cacheId: UNNEEDED,
  cleanupOutdatedCaches: 'remove it; old files are always deleted',
  clientsClaim: 'remove it; that is always on',
  dontCacheBustURLsMatching: 'remove it in the plugin; the command calls it hashed',
  globDirectory: 'remove it; the command takes the folder as its argument',
  globIgnores: renamed('exclude'),
  globPatterns: (value) =>
    `remove it to precache all built files, or write include: ${code(value)}`,
  ignoreURLParametersMatching:
    'remove it; tracking parameters are ignored, and a page has any query',
  importScripts: renamed('importScripts'),
  inlineWorkboxRuntime: UNNEEDED,
  maximumFileSizeToCacheInBytes: renamed('maxFileBytes'),
  navigateFallback: (value) => `write appShell: ${code(value || false)}`,
  navigateFallbackAllowlist: `list the other paths in appShell: { url, except }; ${WHOLE_URL}`,
  navigateFallbackDenylist: (_, { navigateFallback = 'index.html' }) =>
    `write appShell: { url: ${code(navigateFallback)}, except: [...] }; ${WHOLE_URL}`,
  runtimeCaching:
    "write routes: [...], and call setUser(user?.id ?? null) of 'tidecache/register' when the " +
    "page starts and the user changes; without accounts, setUser('everybody')",
  skipWaiting: flag('autoUpdate: true, which also reloads the tabs'),
  sourcemap: UNNEEDED,
  swDest: (value) => renamed('fileName')(String(value).split(/[\\/]/).pop()),
  swSrc: renamed('source'),
};

/** The options of `VitePWA`. */
const PLUGIN: Table = {
  base: FROM_VITE,
  buildBase: FROM_VITE,
  devOptions: 'remove it; there is no worker in development, so try it with `vite preview`',
  disable: 'remove it, and leave the plugin out of the builds that should have no worker',
  filename: (value) =>
    `${renamed('fileName')(String(value).replace(/\.ts$/, '.js'))}, where returning visitors ` +
    'look for the new worker',
  includeAssets: 'remove it; all built files are precached. If you set include, add these there',
  includeManifestIcons: (value) => (value ? UNNEEDED : 'name the icons in exclude'),
  injectManifest: "pass your worker's file as source, such as source: 'src/sw.js'",
  injectRegister: (value) =>
    `remove it, and each page registers the worker${
      value ? '' : '; write register: false only if your code calls register'
    }`,
  integration: 'run `tidecache service-worker FOLDER` after the build of a framework',
  manifestFilename:
    'remove it for manifest.webmanifest; to keep another name, put that file into public/ and ' +
    'link to it, without the option manifest',
  minify: UNNEEDED,
  mode: UNNEEDED,
  outDir: FROM_VITE,
  pwaAssets: 'generate the icons into public/ with its command, and list them in manifest.icons',
  registerType: (value) =>
    value === 'autoUpdate'
      ? 'write autoUpdate: true'
      : "remove it; a new version waits, and watchUpdates of 'tidecache/register' offers it",
  scope: "remove it; the scope is the base, and the app's scope is manifest.scope",
  selfDestroying: flag('remove: true'),
  showMaximumFileSizeToCacheInBytesWarning: 'remove it; a file above maxFileBytes gets a warning',
  srcDir: 'remove it; the option source has the whole path of your own worker',
  strategies: (value, { srcDir = 'public', filename = 'sw.js' }) =>
    value === 'injectManifest'
      ? `write source: '${String(srcDir)}/${String(filename)}'; self.__WB_MANIFEST works as before`
      : UNNEEDED,
  useCredentials: (value) =>
    value
      ? 'add <link rel="manifest" href="%BASE_URL%manifest.webmanifest" ' +
        'crossorigin="use-credentials"> to the page'
      : UNNEEDED,
  workbox: 'remove it; its replacements, such as include and routes, are options of their own',
};

/** The members of an entry in `runtimeCaching`, and of its `options`. */
const ROUTE: Table = {
  urlPattern: (value) =>
    typeof value === 'function'
      ? "for request.destination, write destination: 'image' or the like; for a path or an " +
        "origin, write match: '/api/*' or match: 'https://cdn.example/*'"
      : 'rename it to match',
  handler: (value) => (typeof value === 'string' ? renamed('strategy')(value) : OWN_WORKER),
  options: 'move its members, such as cacheName, into the route itself',
  backgroundSync: OWN_WORKER,
  broadcastUpdate: OWN_WORKER,
  cacheableResponse:
    'remove it; status 200 is stored. Only for the fonts or images of another origin, write ' +
    "fetchOptions: { mode: 'cors', credentials: 'omit' } if that server allows CORS, or else " +
    "opaque: { maxEntries: 50, bytes: '1MB' }",
  expiration: 'move maxEntries and maxAgeSeconds into the route itself, and remove the rest',
  plugins: OWN_WORKER,
  precacheFallback: 'pass the page as the option offlinePage, beside routes',
  rangeRequests: 'remove it; that is always on',
};

/** Returns the members of an object, and none for another value. */
const membersOf = (value: unknown): Options =>
  typeof value === 'object' && value !== null ? (value as Options) : {};

/** Returns a line for each option that `table` has. The others get the advice `rest`, if given. */
function linesOf(given: unknown, table: Table, prefix: string, rest?: string): string[] {
  const options = membersOf(given);
  return Object.entries(options).flatMap(([name, value]) => {
    const advice = Object.hasOwn(table, name) ? table[name] : rest;
    const text = typeof advice === 'function' ? advice(value, options) : advice;
    return text === undefined ? [] : [`${prefix}${name}: ${text}`];
  });
}

const routeLines = (route: unknown): string[] => [
  ...linesOf(route, ROUTE, ''),
  ...linesOf(membersOf(route).options, ROUTE, 'options.'),
];

/** Returns the lines for the members of the option `workbox` or `injectManifest`. */
function nestedLines(options: Options, name: string): string[] {
  const rest = `there is no such option; remove it, or ${OWN_WORKER}`;
  return linesOf(options[name], WORKBOX, `${name}.`, rest);
}

const listOf = (lines: string[]): string => [...new Set(lines)].map((one) => `\n- ${one}`).join('');

/** Throws one error for all options of vite-plugin-pwa and Workbox, except those in `names`. */
export function refuseWorkboxOptions(given: unknown, names: readonly string[]): void {
  const options = membersOf(given);
  const others = Object.entries(options).filter(([name]) => !names.includes(name));
  const routes = [options.runtimeCaching, membersOf(options.workbox).runtimeCaching].flat();
  const lines = [
    ...linesOf(Object.fromEntries(others), { ...PLUGIN, ...WORKBOX }, ''),
    ...nestedLines(options, 'workbox'),
    ...nestedLines(options, 'injectManifest'),
    ...routes.flatMap(routeLines).map((line) => `in each route, ${line}`),
  ];
  if (lines.length === 0) {
    return;
  }
  const manifest =
    options.manifest === undefined
      ? 'Unlike vite-plugin-pwa, Tidecache writes a web app manifest only with the option manifest.'
      : 'Keep manifest as it is.';
  throw wrongType(
    `these are options of vite-plugin-pwa or Workbox; replace them:${listOf(lines)}\n${manifest} ` +
      "A single-page app that has further HTML files also needs appShell: '/index.html'.",
  );
}

/** Throws if a route still has the form of an entry in `runtimeCaching`. */
export function refuseWorkboxRoute(route: unknown): void {
  const lines = routeLines(route);
  if (lines.length > 0) {
    throw wrongType(`this route has options of Workbox (${lines.join('. ')})`);
  }
}

/** The names of the modules that vite-plugin-pwa provides. */
export const PWA_MODULE = /^virtual:pwa-(register|info|assets)(\/|$)/;

const FOR_REGISTER =
  "The pages register the worker by themselves. Import { watchUpdates } from 'tidecache/register'" +
  ', and call watchUpdates((apply) => { ... }, { onOfflineReady }) once, when the page starts. ' +
  'Its callback replaces onNeedRefresh, or sets the state needRefresh, and apply() replaces ' +
  'updateSW() and updateServiceWorker(). With autoUpdate: true, the callback may be undefined. ' +
  'In place of onRegisteredSW, navigator.serviceWorker.ready resolves with the registration';
const FOR_INFO =
  'The option manifest adds its link to each page that Vite builds, and the pages register the ' +
  'worker by themselves. If a framework writes the pages, remove this plugin and run ' +
  '`tidecache service-worker FOLDER` after the build';
const FOR_ASSETS =
  'Put the icons into public/, list them in the option manifest, and write their <link> tags ' +
  'into the page';

/** Returns the error for the import of a {@link PWA_MODULE}. */
export function pwaModuleError(id: string, importer = 'the app'): TypeError {
  const advice = { register: FOR_REGISTER, info: FOR_INFO, assets: FOR_ASSETS };
  const kind = PWA_MODULE.exec(id)![1] as keyof typeof advice;
  return wrongType(`${importer} imports ${id} of vite-plugin-pwa; remove that. ${advice[kind]}`);
}
