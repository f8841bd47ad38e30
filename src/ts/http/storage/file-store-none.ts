/** In place of `file-store.ts` in entries for browsers, which have no files. */
export const openFileStore = (): undefined => undefined;

export const listFileStores = (): string[] => [];
