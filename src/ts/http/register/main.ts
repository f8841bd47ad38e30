/**
 * Registers a service worker from a page, and moves all tabs to a new version together.
 *
 * 1. The browser installs a new version. It waits, because tabs use the old one.
 * 2. Each tab calls its `onUpdate`. One of them calls `apply`, which posts `SKIP_WAITING`.
 * 3. The new version takes over. The tabs of the old one get `controllerchange` and reload.
 *
 * A tab has no controller at the first visit and after a forced reload. It gets no
 * `controllerchange`, and a new version does not wait for it. So it reloads only when a new version
 * is active and some tab has called `apply`, which is announced on a `BroadcastChannel`.
 *
 * The user may cancel a reload, and no event reports that. So a tab reloads by itself once for each
 * version, and again whenever it calls `apply`.
 */

import { wrongType } from '../../base/errors.js';
import { checkFunction, checkNames } from '../../base/options.js';
import { say } from '../../base/warning.js';

/**
 * Called for each new version, in each tab. Ask the user, and call `apply` if they agree: the new
 * version takes over, and every tab reloads once. `apply` always means the newest version.
 */
export type UpdateCallback = (apply: () => void) => void;

/** The options of `watchUpdates`. */
export interface WatchOptions {
  /**
   * Called once, when the first version has stored its files and is active, so that the app starts
   * offline from now on. It is not called for updates or on later visits, nor if that version was
   * active before you passed the function.
   */
  readonly onOfflineReady?: (() => void) | undefined;
}

/** The options of `register`. */
export interface RegisterOptions extends WatchOptions {
  /**
   * Called when a new version is ready. Without it, a new version waits until all tabs close. With
   * a generated worker, a reload of the only tab is enough, except in Safari.
   */
  readonly onUpdate?: UpdateCallback | undefined;
  /** Called if the browser rejects the registration. @defaultValue a warning on the console */
  readonly onError?: ((error: unknown) => void) | undefined;
  /** The pages that the worker controls. @defaultValue the folder of its URL */
  readonly scope?: string;
  /** `'module'` for a worker with `import` statements. @defaultValue `'classic'` */
  readonly type?: 'classic' | 'module';
}

/**
 * The platform's `ServiceWorkerRegistration`; `unknown` in a project without its type declarations.
 */
export type Registration = typeof globalThis extends {
  ServiceWorkerRegistration: { prototype: infer Instance };
}
  ? Instance
  : unknown;

/** The version for which this tab has begun to reload. */
let reloadedFor: ServiceWorker | null | undefined;

/**
 * Registers the service worker at `url` and watches for new versions, as `watchUpdates` does.
 *
 * ```ts no-run needs a page
 * await register('/sw.js', { onUpdate: (apply) => confirm('Load the new version?') && apply() });
 * ```
 *
 * Resolves with the registration, whose `update()` looks for a new version. The result is
 * `undefined` if there are no service workers, or if the browser fails to register this one.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT` if an option is wrong. Nothing else rejects.
 */
export async function register(
  url: string | URL,
  options: RegisterOptions = {},
): Promise<Registration | undefined> {
  checkNames(options, ['onUpdate', 'onOfflineReady', 'onError', 'scope', 'type', 'updateViaCache']);
  const { onUpdate, onOfflineReady, onError, ...rest } = options;
  checkFunction(onOfflineReady, 'onOfflineReady');
  const container = findContainer();
  if (container === undefined) {
    return undefined;
  }
  reloadWithController(container);
  try {
    const registration = await container.register(url, rest);
    watch(container, registration, onUpdate);
    if (onOfflineReady !== undefined && registration.active === null) {
      whenActivated(registration, onOfflineReady);
    }
    return registration;
  } catch (error) {
    if (onError === undefined) {
      say('warn', error);
    } else {
      onError(error);
    }
    return undefined;
  }
}

/**
 * Calls `onUpdate` when a new version of the page's service worker is ready, also if it was ready
 * before the page loaded. It is for a worker that other code registers, such as `tidecache/vite`.
 *
 * ```ts no-run needs a page
 * watchUpdates((apply) => confirm('Load the new version?') && apply(), {
 *   onOfflineReady: () => console.log('The app now works offline.'),
 * });
 * ```
 *
 * The page reloads once when a new version takes over, and never for the first version. The worker
 * has to call `skipWaiting()` for the message `{ type: 'SKIP_WAITING' }`; `tidecache/vite` adds
 * that. Where there are no service workers, nothing happens. With the plugin's `autoUpdate`, there
 * is nothing to ask, so pass `undefined` as `onUpdate`.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT` if an argument is wrong.
 */
export function watchUpdates(
  onUpdate: UpdateCallback | undefined,
  options: WatchOptions = {},
): void {
  if (onUpdate !== undefined && typeof onUpdate !== 'function') {
    throw wrongType(
      'onUpdate is no function; call watchUpdates((apply) => { ... }, { onOfflineReady })',
    );
  }
  checkNames(options, ['onOfflineReady']);
  const { onOfflineReady } = options;
  checkFunction(onOfflineReady, 'onOfflineReady');
  const container = findContainer();
  if (container === undefined) {
    return;
  }
  reloadWithController(container);
  void container.ready.then((registration) => {
    watch(container, registration, onUpdate);
  });
  if (onOfflineReady !== undefined && container.controller === null) {
    // Browsers reject this if the user has blocked the site's storage. No worker runs then.
    awaitFirstVersion(container, onOfflineReady).catch(() => undefined);
  }
}

/** Reports the first version. After a forced reload there is no controller either, but a worker. */
async function awaitFirstVersion(
  container: ServiceWorkerContainer,
  onReady: () => void,
): Promise<void> {
  const earlier = await container.getRegistration();
  if (!earlier?.active) {
    whenActivated(await container.ready, onReady);
  }
}

/** Calls `onReady` when the oldest version of a registration has finished its activation. */
function whenActivated(registration: ServiceWorkerRegistration, onReady: () => void): void {
  const worker = registration.active ?? registration.waiting ?? registration.installing;
  const look = (): void => {
    if (worker?.state === 'activated') {
      worker.removeEventListener('statechange', look);
      // Deferred, so that an exception in the callback is reported as the app's own.
      queueMicrotask(onReady);
    }
  };
  worker?.addEventListener('statechange', look);
  look();
}

function findContainer(): ServiceWorkerContainer | undefined {
  try {
    return navigator.serviceWorker;
  } catch {
    // A server may have no `navigator`, and in a sandboxed frame the getter throws.
    return undefined;
  }
}

function reloadOnceFor(version: ServiceWorker | null): void {
  if (reloadedFor !== version) {
    reloadedFor = version;
    location.reload();
  }
}

/** Reloads when one controller replaces another, but not for the first `clients.claim()`. */
function reloadWithController(container: ServiceWorkerContainer): void {
  let { controller } = container;
  container.addEventListener('controllerchange', () => {
    if (controller !== null) {
      reloadOnceFor(container.controller);
    }
    ({ controller } = container);
  });
}

/** Reports each new version of `registration`, and reloads a tab without a controller. */
function watch(
  container: ServiceWorkerContainer,
  registration: ServiceWorkerRegistration,
  onUpdate: UpdateCallback | undefined,
): void {
  const channelName = `tidecache/register/${registration.scope}`;
  let update: ServiceWorker | undefined;
  let accepted: ServiceWorker | undefined;

  const reloadIfDue = (): void => {
    if (accepted?.state.startsWith('activ')) {
      reloadOnceFor(accepted);
    }
  };
  const accept = (): void => {
    // If `update` is unset, this tab already runs the version that another tab has accepted.
    accepted = update;
    reloadIfDue();
  };
  const apply = (): void => {
    const channel = new BroadcastChannel(channelName);
    channel.postMessage('apply');
    channel.close();
    registration.waiting?.postMessage({ type: 'SKIP_WAITING' });
    reloadedFor = undefined;
    accept();
  };
  const follow = (worker: ServiceWorker | null): void => {
    const look = (): void => {
      // The first version is also briefly `installed`, but then no version is active.
      const isUpdate = worker?.state === 'installed' && (registration.active ?? worker) !== worker;
      if (isUpdate && worker !== update) {
        update = worker;
        // Deferred, so that an exception in the callback is not reported as a failed registration.
        queueMicrotask(() => onUpdate?.(apply));
      }
      reloadIfDue();
    };
    worker?.addEventListener('statechange', look);
    look();
  };

  if (container.controller === null) {
    new BroadcastChannel(channelName).onmessage = accept;
  }
  registration.addEventListener('updatefound', () => {
    follow(registration.installing);
  });
  follow(registration.waiting);
  follow(registration.installing);
}
