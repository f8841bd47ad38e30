/**
 * The form submissions that a service worker leaves to the browser.
 *
 * Firefox and WebKit hide a form's `Origin` from the worker, and then send it as a request of the
 * worker's own site, which defeats checks against CSRF. They also send the form again if its
 * response takes over a minute. Chromium shows the `Origin`, and does neither.
 *
 * A form that is left to the browser shows the browser's error page if only the host is down.
 * In WebKitGTK, a form loses its body at a 307 or 308 redirect under any worker.
 */

import type { StrategyConfig } from '../storage/options.js';
import type { CacheState } from '../flow/cache-state.js';
import { isOnline } from './worker-scope.js';

/**
 * Whether a request is a form that the browser has to send. With `isNeeded`, the worker would do
 * more than pass the form on, so it keeps those of its own site.
 */
export function leavesForm(request: Request, isNeeded = false): boolean {
  const isForm = request.mode === 'navigate' && request.method !== 'GET';
  if (!isForm || request.headers.has('origin') || !isOnline()) {
    return false;
  }
  return !isNeeded || !request.referrer.startsWith(`${location.origin}/`);
}

/** Whether a strategy does more with a form than pass it on. `isTimed`: its handler has a limit. */
export function needsForms(config: StrategyConfig, isTimed = false): boolean {
  const { name, plugins, fetchOptions, timeoutMs } = config;
  const mayGiveUp = name === 'NetworkOnly' && (isTimed || timeoutMs !== Infinity);
  const hasAdditions = plugins.length > 0 || fetchOptions?.headers !== undefined;
  return mayGiveUp || hasAdditions || name === 'CacheOnly';
}

/** Removes the responses for the URL of a form that the browser sends, as if it had succeeded. */
export async function forgetTarget(
  state: CacheState,
  config: StrategyConfig,
  form: Request,
): Promise<void> {
  await state.forgetOutdated(state.rulesOf(config), form, new Response());
}
