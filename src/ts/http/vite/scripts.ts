/** The scripts that the plugin writes for browsers. */

/** Lets a waiting worker take over when a page asks, by the message that Workbox uses too. */
export const SKIP_WAITING =
  'self.addEventListener("message",e=>{e.data&&e.data.type==="SKIP_WAITING"&&self.skipWaiting()});';

/**
 * What the development server sends in place of the worker. A worker that is left from a build
 * serves that build's pages, so no code of the app can remove it. But the browser looks for a new
 * version after each navigation and finds this one, which removes itself and reloads the tabs.
 * A navigation to the same URL with a fragment would only scroll.
 */
export const REMOVING_WORKER = `// tidecache/vite: there is no service worker in development.
addEventListener('install', () => skipWaiting());
addEventListener('activate', (event) => event.waitUntil(remove()));
async function remove() {
  const tabs = await clients.matchAll({ type: 'window' });
  await registration.unregister();
  for (const tab of tabs) tab.navigate(tab.url.split('#')[0]).catch(() => {});
}
`;

/**
 * Returns the script that registers the worker beside it. It is a file, because a
 * Content-Security-Policy may forbid inline scripts. It waits for `load`, so that precaching does
 * not slow the first visit. If it comes from a CDN, the worker is at the root of the page's origin.
 */
export function registeringScript(fileName: string): string {
  return `{
  const beside = new URL('${fileName}', document.currentScript.src);
  const url = beside.origin === location.origin ? beside : '/${fileName}';
  const register = async () => navigator.serviceWorker?.register(url);
  addEventListener('load', () => register().catch(console.warn));
}
`;
}
