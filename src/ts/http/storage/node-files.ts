/** The storage in files. */

import { nodeBuiltin } from '../../base/platform.js';
import { FileStore, type FileSystem } from './file-store.js';
import type { ResponseStore } from './response-store.js';

interface FileStores {
  /** Returns the store `name` below a directory, or `undefined` in runtimes without files. */
  open(
    directory: string,
    name: string,
    failed: (error: unknown) => void,
  ): ResponseStore | undefined;
  /** Resolves with the names of the stores below a directory. */
  list(directory: string): Promise<readonly string[]>;
}

const files = (): FileSystem | undefined => nodeBuiltin('fs/promises') as FileSystem | undefined;

/** The stores in files; `undefined` in entries for browsers (`node-files-none.ts`). */
export const fileStores: FileStores | undefined = {
  open(directory, name, failed) {
    const system = files();
    return system && new FileStore(system, directory, name, failed);
  },
  async list(directory) {
    // A missing directory contains no stores.
    const names =
      (await files()
        ?.readdir(directory)
        .catch(() => [])) ?? [];
    return names.flatMap((name) => {
      try {
        return decodeURIComponent(name);
      } catch {
        // Not a directory of this package.
        return [];
      }
    });
  },
};
