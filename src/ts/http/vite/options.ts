/** The options of the plugin, and their checks. */

import { createFilter } from 'vite';

import { describe, wrongType } from '../../base/errors.js';
import { checkNames, readFlag, readString } from '../../base/options.js';
import { isA } from '../../base/platform.js';
import type { ByteSize } from '../rules/types.js';
import { readBytes } from '../storage/options.js';

/** A glob or a `RegExp` for the path of a file below `outDir`, such as `'videos/**'`. */
export type FilePattern = string | RegExp;

/** Navigations: paths such as `'/api/*'`, whole URLs, and `RegExp`s for whole URLs. */
type Matches = readonly (string | RegExp)[];

/** The options of `serviceWorker`. */
export interface ServiceWorkerOptions {
  /**
   * The worker's source, relative to Vite's `root`. Without one, the plugin generates the worker.
   * @defaultValue sw.ts, else sw.js in `src`
   */
  readonly source?: string | undefined;
  /**
   * For a generated worker: the page that answers all navigations but those in `except`. With
   * `false` there is none. @defaultValue the page of a build that has exactly one
   */
  readonly appShell?: string | false | { url: string; except?: Matches } | undefined;
  /** For a generated worker: the page that is shown when a navigation fails. */
  readonly offlinePage?: string | undefined;
  /**
   * Builds a worker that removes itself and its caches, and registers none. @defaultValue `false`
   */
  readonly remove?: boolean | undefined;
  /** The name of the built worker in `outDir`, without a folder. @defaultValue `'sw.js'` */
  readonly fileName?: string | undefined;
  /** The files to precache. @defaultValue all files of the build */
  readonly include?: FilePattern | readonly FilePattern[] | undefined;
  /** Files not to precache, even if `include` names them. */
  readonly exclude?: FilePattern | readonly FilePattern[] | undefined;
  /** A larger file is precached only if a page needs it to start. @defaultValue `'2MB'` */
  readonly maxFileBytes?: ByteSize | undefined;
  /** Whether each HTML page gets a script that registers the worker. @defaultValue `true` */
  readonly register?: boolean | undefined;
}

/** The checked options. */
export interface Settings {
  readonly source: string | undefined;
  readonly appShell: string | false | undefined;
  readonly except: Matches;
  readonly offlinePage: string | undefined;
  readonly remove: boolean;
  readonly fileName: string;
  /** Whether `include` and `exclude` let a file pass. */
  readonly isWanted: (name: string) => boolean;
  readonly maxFileBytes: number;
  readonly register: boolean;
}

const NAMES = ['source', 'fileName', 'include', 'exclude', 'maxFileBytes', 'register'];

/** Returns the checked options. */
export function readSettings(options: ServiceWorkerOptions): Settings {
  checkNames(options, [...NAMES, 'appShell', 'offlinePage', 'remove']);
  const { source, fileName = 'sw.js', include = [], exclude = [] } = options;
  const { maxFileBytes = '2MB', register = true, offlinePage, remove = false } = options;
  if (!/^\w[\w.-]*\.js$/.test(readString(fileName, 'fileName'))) {
    throw wrongType(
      `fileName is ${describe(fileName)}; give a name such as 'sw.js', without a folder: a ` +
        'worker controls only the pages in and below its own folder',
    );
  }
  const patterns = [readPatterns(include, 'include'), readPatterns(exclude, 'exclude')] as const;
  return {
    source: source === undefined ? undefined : readString(source, 'source'),
    ...readShell(options.appShell),
    offlinePage: offlinePage === undefined ? undefined : readString(offlinePage, 'offlinePage'),
    remove: readFlag(remove, 'remove'),
    fileName,
    isWanted: createFilter(...patterns, { resolve: false }),
    maxFileBytes: readBytes(maxFileBytes, 'maxFileBytes'),
    register: readFlag(register, 'register') && !remove,
  };
}

function readShell(shell: ServiceWorkerOptions['appShell']): Pick<Settings, 'appShell' | 'except'> {
  if (typeof shell !== 'object' || shell === null) {
    const isNone = shell === undefined || shell === false;
    return { appShell: isNone ? shell : readString(shell, 'appShell'), except: [] };
  }
  checkNames(shell, ['url', 'except']);
  const { url, except = [] } = shell;
  const isMatch = (one: unknown): boolean =>
    typeof one === 'string' ? /^(\/|https?:\/\/)/.test(one) : isA(one, 'RegExp');
  if (!Array.isArray(except) || !except.every(isMatch)) {
    throw wrongType(
      `appShell.except is ${describe(except)}; give an array of paths such as '/api/*', whole ` +
        'URLs and RegExps. A function needs a worker of your own',
    );
  }
  return { appShell: readString(url, 'appShell.url'), except };
}

function readPatterns(given: FilePattern | readonly FilePattern[], name: string): FilePattern[] {
  return [given].flat().map((pattern) => {
    if (typeof pattern === 'string') {
      // Accepts paths with a leading `/` or `./`, as in URLs.
      return pattern.replace(/^\.?\//, '');
    }
    if (typeof (Object(pattern) as Partial<RegExp>).test !== 'function') {
      throw wrongType(`${name} has ${describe(pattern)}; give a glob or a RegExp`);
    }
    return pattern;
  });
}
