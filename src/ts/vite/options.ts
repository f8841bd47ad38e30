/** The options of the plugin, and their checks. */

import { createFilter } from 'vite';

import { describe, wrongType } from '../base/errors.js';
import { checkNames, readFlag, readString } from '../base/options.js';
import type { ByteSize } from '../http/rules/types.js';
import { readBytes } from '../http/storage/options.js';

/** A glob or a `RegExp` for the path of a file below `outDir`, such as `'videos/**'`. */
export type FilePattern = string | RegExp;

/** The options of `serviceWorker`. */
export interface ServiceWorkerOptions {
  /** The worker's source, relative to Vite's `root`. Default: sw.ts, else sw.js in `src`. */
  readonly source?: string | undefined;
  /** The name of the built worker in `outDir`, without a folder. Default: `'sw.js'`. */
  readonly fileName?: string | undefined;
  /** The files to precache. Default: all files of the build. */
  readonly include?: FilePattern | readonly FilePattern[] | undefined;
  /** Files not to precache, even if `include` names them. */
  readonly exclude?: FilePattern | readonly FilePattern[] | undefined;
  /** A larger file is not precached, and a warning names it. Default: `'2MB'`. */
  readonly maxFileBytes?: ByteSize | undefined;
  /** Whether each HTML page gets a script that registers the worker. Default: `true`. */
  readonly register?: boolean | undefined;
}

/** The checked options. */
export interface Settings {
  readonly source: string | undefined;
  readonly fileName: string;
  /** Whether `include` and `exclude` let a file pass. */
  readonly isWanted: (name: string) => boolean;
  readonly maxFileBytes: number;
  readonly register: boolean;
}

const NAMES = ['source', 'fileName', 'include', 'exclude', 'maxFileBytes', 'register'];

/** Returns the checked options. */
export function readSettings(options: ServiceWorkerOptions): Settings {
  checkNames(options, NAMES);
  const { source, fileName = 'sw.js', include = [], exclude = [] } = options;
  const { maxFileBytes = '2MB', register = true } = options;
  if (!/^\w[\w.-]*\.js$/.test(readString(fileName, 'fileName'))) {
    throw wrongType(
      `fileName is ${describe(fileName)}; give a name such as 'sw.js', without a folder: a ` +
        'worker controls only the pages in and below its own folder',
    );
  }
  const patterns = [readPatterns(include, 'include'), readPatterns(exclude, 'exclude')] as const;
  return {
    source: source === undefined ? undefined : readString(source, 'source'),
    fileName,
    isWanted: createFilter(...patterns, { resolve: false }),
    maxFileBytes: readBytes(maxFileBytes, 'maxFileBytes'),
    register: readFlag(register, 'register'),
  };
}

function readPatterns(given: FilePattern | readonly FilePattern[], name: string): FilePattern[] {
  return [given].flat().map((pattern) => {
    if (typeof pattern === 'string') {
      // People write paths as URLs, too.
      return pattern.replace(/^\.?\//, '');
    }
    if (typeof (Object(pattern) as Partial<RegExp>).test !== 'function') {
      throw wrongType(`${name} has ${describe(pattern)}; give a glob or a RegExp`);
    }
    return pattern;
  });
}
