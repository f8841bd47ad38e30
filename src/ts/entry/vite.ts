/** The entry `tidecache/vite`, for Vite's configuration. It needs the optional peer `vite`. */

export { serviceWorker } from '../http/vite/main.js';
export type { FilePattern, ServiceWorkerOptions } from '../http/vite/options.js';
