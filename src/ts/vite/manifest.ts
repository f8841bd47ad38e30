/** Makes the precache manifest from the files that a build has left in `outDir`. */

import type { OutputFile, OutputOptions, ResolvedConfig } from 'vite';

import type { PrecacheEntry } from '../http/rules/types.js';
import { fs, hashes, path, type FileStatus } from './node.js';
import type { Settings } from './options.js';

/**
 * Source maps, and what hosts do not serve: hidden files and their own configuration. One file that
 * cannot be fetched fails the installation of the worker.
 */
const NEVER = /\.map$|(^|\/)\.|^_(headers|redirects|routes\.json|worker\.js)($|\/)/;
/** The ending of a compressed copy, which a server sends under the name of the original. */
const COMPRESSED = /\.(br|gz|zst)$/;
/** Hexadecimal digits of a revision. */
const REVISION_LENGTH = 16;

/** What is known of a build. */
export interface Build {
  readonly config: ResolvedConfig;
  readonly outDir: string;
  /** The files in `outDir` before the build. */
  readonly before: ReadonlyMap<string, FileStatus>;
  /** The files that the bundler has written, and whether each name holds a hash of the content. */
  readonly bundled: Map<string, boolean>;
}

/** Returns the entries for `cache.precache`, and their size. Warns of files that are too large. */
export function makeManifest(
  build: Build,
  settings: Settings,
): { entries: PrecacheEntry[]; bytes: number } {
  const { config, outDir, bundled } = build;
  const files = listFiles(outDir);
  const entries: PrecacheEntry[] = [];
  let bytes = 0;
  for (const [name, status] of files) {
    const isCopy = COMPRESSED.test(name) && files.has(name.replace(COMPRESSED, ''));
    const isLeftOut = name === settings.fileName || isCopy || isLeftOver(build, name, status);
    if (isLeftOut || !settings.isWanted(name)) {
      continue;
    }
    if (status.size > settings.maxFileBytes) {
      config.logger.warn(
        `tidecache: ${name} is not precached: it has ${status.size} bytes, and maxFileBytes is ` +
          `${settings.maxFileBytes}. Raise maxFileBytes, or name the file in exclude.`,
      );
      continue;
    }
    const revision = bundled.get(name) ? null : revisionOf(path.resolve(outDir, name));
    entries.push({ url: urlOf(name, config.base), revision });
    bytes += status.size;
  }
  return { entries, bytes };
}

/** Returns the files below `root` that may be precached, by their paths with `/`, in order. */
export function listFiles(root: string): Map<string, FileStatus> {
  const files = new Map<string, FileStatus>();
  const visit = (folder: string): void => {
    const names = fs.readdirSync(path.resolve(root, folder)).map((name) => folder + name);
    for (const name of names.filter((one) => !NEVER.test(one)).sort()) {
      const status = fs.statSync(path.resolve(root, name), { throwIfNoEntry: false });
      if (status?.isDirectory()) {
        visit(`${name}/`);
      } else if (status !== undefined) {
        files.set(name, status);
      }
    }
  };
  if (fs.existsSync(root)) {
    visit('');
  }
  return files;
}

/**
 * Whether the name of a file changes with its content. In doubt it does not: a needless revision
 * costs a few bytes, while a missing one keeps an old file for ever.
 */
export function isHashed(file: OutputFile, { assetFileNames }: OutputOptions): boolean {
  if (file.type === 'chunk') {
    return (file.preliminaryFileName ?? file.fileName) !== file.fileName;
  }
  if (typeof assetFileNames !== 'string' || !assetFileNames.includes('[hash')) {
    return false;
  }
  // A plugin may give an asset a name and a fixed file name.
  const pattern = assetFileNames
    .replace(/[.*+?^${}()|\\]/g, '\\$&')
    .replace(/\[(\w+)(?::(\d+))?\]/g, (_, part, length?: string) =>
      part === 'hash' ? `[\\w-]{${length ?? 8}}` : '.*',
    );
  return Boolean(file.names?.length) && new RegExp(`^${pattern}$`).test(file.fileName);
}

/** Whether a file is of an earlier build: Vite does not always empty `outDir`. */
function isLeftOver({ config, before, bundled }: Build, name: string, now: FileStatus): boolean {
  return (
    before.get(name)?.ctimeMs === now.ctimeMs &&
    !bundled.has(name) &&
    !(config.publicDir !== '' && fs.existsSync(path.resolve(config.publicDir, name)))
  );
}

function revisionOf(file: string): string {
  const hash = hashes.createHash('sha256').update(fs.readFileSync(file));
  return hash.digest('hex').slice(0, REVISION_LENGTH);
}

/**
 * Returns the URL by which pages ask for a file. It is relative to the worker, which holds for each
 * `base` on the same origin. With a `base` on another origin, only the pages stay with the worker.
 */
function urlOf(name: string, base: string): string {
  // Browsers leave `@`, `[` and the like as they are, and a URL has to match to the letter.
  const url = name.replace(/[^!-~]|[%#?\\]/gu, encodeURIComponent);
  if (/^(https?:)?\/\//.test(base) && !name.endsWith('.html')) {
    return base + url;
  }
  // What stands before a colon would be read as a scheme.
  return url.includes(':') ? `./${url}` : url;
}
