/**
 * The web app manifest, which makes a site installable. Its name, defaults and text are those of
 * vite-plugin-pwa, so that browsers see no change in an app that is already installed.
 */

import { describe, wrongType } from '../../base/errors.js';
import { decode } from '../worker/matchers.js';
import { fs, path } from './node.js';
import { ORIGIN } from './routes.js';

/** The name of the manifest in `outDir`. */
export const WEB_MANIFEST = 'manifest.webmanifest';
/** A link to any manifest. */
const LINK = /<link\b(?=[^>]*\srel\s*=\s*["']?manifest\b)[^>]*>/i;

interface Icon {
  readonly src: string;
  readonly purpose?: string | readonly string[];
}

interface WithIcons {
  readonly icons?: readonly Icon[] | undefined;
}

/** The members of a manifest that are read. All others are copied. */
export interface WebManifest extends WithIcons {
  readonly shortcuts?: readonly WithIcons[] | undefined;
  readonly scope_extensions?: readonly { readonly type?: string }[] | undefined;
}

/** Returns the checked option `manifest`; `undefined` if no manifest is wanted. */
export function readWebManifest(given: object | false | undefined): WebManifest | undefined {
  if (given === undefined || given === false) {
    return undefined;
  }
  if (!isObject(given)) {
    throw wrongType(
      `manifest is ${describe(given)}; pass the web app manifest as an object, such as ` +
        "{ name: 'Harbours', icons: [{ src: 'icon.png', sizes: '512x512' }] }",
    );
  }
  const manifest: WebManifest = given;
  checkObjects(manifest.shortcuts, 'manifest.shortcuts');
  checkObjects(manifest.scope_extensions, 'manifest.scope_extensions');
  checkIcons(manifest, 'manifest');
  manifest.shortcuts?.forEach((shortcut, at) => {
    checkIcons(shortcut, `manifest.shortcuts[${at}]`);
  });
  return manifest;
}

const isObject = (value: unknown): boolean =>
  Object.prototype.toString.call(value) === '[object Object]';

function checkObjects(list: unknown, option: string): void {
  if (list !== undefined && !(Array.isArray(list) && list.every(isObject))) {
    throw wrongType(`${option} is ${describe(list)}; pass an array that has only objects`);
  }
}

function checkIcons({ icons }: WithIcons, option: string): void {
  checkObjects(icons, `${option}.icons`);
  icons?.forEach(({ src }, at) => {
    if (typeof src !== 'string' || src === '' || !URL.canParse(src, ORIGIN)) {
      throw wrongType(
        `${option}.icons[${at}].src is ${describe(src)}; pass a path such as 'icon.png'`,
      );
    }
  });
}

/** Whether a URL has its own scheme or host. */
const isWhole = (url: string): boolean => /^([a-z][\w+.-]*:|\/\/)/i.test(url);

/**
 * Returns the path of the folder that has the manifest. With a CDN as `base`, the manifest stays
 * with the pages, because browsers resolve `start_url` against it and refuse another origin.
 */
export const homeOf = (base: string): string => (isWhole(base) ? '/' : base || './');

/** Returns the path below `outDir` for a URL on `page`; `undefined` if it leads out of `base`. */
function fileOf(url: string, base: string, page = ''): string | undefined {
  const home = new URL(homeOf(base), ORIGIN).href;
  const { origin, pathname } = new URL(url, home + page);
  const whole = origin + pathname;
  return whole.startsWith(home) ? decode(whole.slice(home.length)) : undefined;
}

/** Returns the text of the manifest. `root` is the folder of the app's package.json. */
export function webManifestText(given: WebManifest, base: string, root: string): string {
  const { name, description } = readPackage(root);
  const convert = (icon: Icon): Icon => ({
    ...icon,
    ...(isWhole(base) && !isWhole(icon.src) && { src: base + icon.src.replace(/^\.?\//, '') }),
    ...(Array.isArray(icon.purpose) && { purpose: icon.purpose.join(' ') }),
  });
  const withIcons = (one: WithIcons): WithIcons => ({ ...one, icons: one.icons?.map(convert) });
  const manifest = {
    name,
    short_name: name,
    description,
    start_url: homeOf(base),
    display: 'standalone',
    background_color: '#ffffff',
    theme_color: '#42b883',
    lang: 'en',
    scope: homeOf(base),
    ...withIcons(given),
    shortcuts: given.shortcuts?.map(withIcons),
    scope_extensions: given.scope_extensions?.map((one) => ({
      ...one,
      type: one.type ?? 'origin',
    })),
  };
  return textOf(manifest);
}

const textOf = (manifest: unknown): string => `${JSON.stringify(manifest)}\n`;

/** Returns the package.json in `root`, or else the one in the working directory. */
function readPackage(root: string): { name?: string; description?: string } {
  const file = [root, '.'].map((one) => path.resolve(one, 'package.json')).find(fs.existsSync);
  return file ? (JSON.parse(new TextDecoder().decode(fs.readFileSync(file))) as object) : {};
}

/**
 * Throws if `folder` has a manifest that the option would replace. One with the exact layout that
 * {@link webManifestText} gives it is the result of an earlier run.
 */
export function checkReplaceable(folder: string): void {
  const file = path.resolve(folder, WEB_MANIFEST);
  if (fs.existsSync(file) && !isGenerated(fs.readFileSync(file, 'utf8'))) {
    throw wrongType(
      `the option manifest would replace ${file}; delete that file, or remove the option`,
    );
  }
}

function isGenerated(text: string): boolean {
  try {
    return text === textOf(JSON.parse(text));
  } catch {
    return false;
  }
}

/**
 * Returns the paths below `outDir` of the manifest and its icons. Throws if `files` lacks an icon.
 * An icon with a whole URL belongs to another server.
 */
export function webManifestFiles(
  manifest: WebManifest,
  base: string,
  files: ReadonlySet<string>,
): string[] {
  const icons = [manifest, ...(manifest.shortcuts ?? [])].flatMap((one) => one.icons ?? []);
  const paths = icons.map(({ src }) => src).filter((src) => !isWhole(src));
  const names = paths.map((src) => {
    const name = fileOf(src, base);
    if (name !== undefined && files.has(name)) {
      return name;
    }
    const meant = fileOf(src, '/')!.replace(/^(public|static)\//, '');
    const remedy = files.has(meant)
      ? `write '${meant}', which is relative to the base ${base}`
      : 'add the file to public/, or write its whole URL if another server has it';
    throw wrongType(`manifest has the icon ${describe(src)}, which the build lacks; ${remedy}`);
  });
  return [WEB_MANIFEST, ...names];
}

/** Returns the URL in a page's first link to a manifest, the only one that browsers follow. */
export function manifestLinkIn(page: string): string | undefined {
  const link = LINK.exec(page.replace(/<!--[^]*?-->/g, ''))?.[0];
  return link && (/\shref\s*=\s*["']?([^"'\s>]+)/i.exec(link)?.[1] ?? '');
}

/** Throws if the page with this path below `outDir` and this text links to another manifest. */
export function checkManifestLink(name: string, page: string, base: string): void {
  const href = manifestLinkIn(page);
  // With a `<base>`, a relative link starts at the top.
  const from = /<base\s/i.test(page) ? '' : name;
  const isOwn = (url: string): boolean =>
    URL.canParse(url, ORIGIN) && fileOf(url, base, from) === WEB_MANIFEST;
  if (href !== undefined && !isOwn(href)) {
    throw wrongType(
      `${name} links to the manifest ${describe(href)}, but the option manifest writes ` +
        `${homeOf(base)}${WEB_MANIFEST}; remove that link, or the option`,
    );
  }
}
