/** Type tests of the Vite plugin and the register helper, which need neither Vite nor DOM types. */
import { register, setUser, watchUpdates, type Registration } from 'tidecache/register';
import { serviceWorker } from 'tidecache/vite';

export const plugins: { name: string }[] = [
  serviceWorker(),
  serviceWorker({ appShell: { url: '/index.html', except: ['/auth/*', /admin/] }, remove: false }),
  serviceWorker({ include: '**/*.js', exclude: ['a/**', /\.mp4$/], maxFileBytes: '5MB' }),
  serviceWorker({ manifest: { name: 'Harbours', icons: [{ src: 'icon.png', sizes: '512x512' }] } }),
  serviceWorker({ routes: [{ destination: ['image', 'font'], strategy: 'CacheFirst' }] }),
];
// @ts-expect-error: there is no such destination.
serviceWorker({ routes: [{ destination: 'img', strategy: 'CacheFirst' }] });
// @ts-expect-error: there is no such unit.
serviceWorker({ maxFileBytes: '5 megs' });

export const signedIn: Promise<void>[] = [setUser('ada'), setUser(7), setUser(null)];
// @ts-expect-error: pass the id, not the user.
void setUser({ id: 7 });

watchUpdates((apply) => Math.random() > 0.5 && apply());
watchUpdates(undefined, { onOfflineReady: () => undefined });
export const registration: Promise<Registration | undefined> = register('/sw.js', {
  onUpdate: async (apply) => apply(),
  type: 'module',
});
