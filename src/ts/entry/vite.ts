/** The entry `tidecache/vite`, for Vite's configuration. It needs the optional peer `vite`. */

export { serviceWorker } from '../vite/main.js';
export type { FilePattern, ServiceWorkerOptions } from '../vite/options.js';
