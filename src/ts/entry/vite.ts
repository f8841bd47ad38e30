/** The entry `tidecache/vite`, which writes service workers. Only the plugin needs Vite. */

export { writeServiceWorker, type FolderOptions } from '../http/vite/folder.js';
export { serviceWorker } from '../http/vite/main.js';
export type { FilePattern, ServiceWorkerOptions } from '../http/vite/options.js';
export type { WorkerRoute } from '../http/vite/routes.js';
