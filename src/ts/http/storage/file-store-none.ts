/** Browsers have no files. */
export const fileStores = undefined;
