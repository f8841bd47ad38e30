/**
 * The pauses of a browser after WebSockets that never opened.
 *
 * After about a dozen failed attempts within minutes, Chromium delays every new WebSocket of the
 * tab by up to five seconds: also the application's own, and those to the healthy nodes after a
 * reload. So these pauses grow fourfold, up to a minute, and the jitter takes off at most half.
 */

import { PAUSE_MS_MAX_IDLE, PAUSE_MS_MIN } from '../../wasm/numbers/timing.js';

/** Whether this is a page or one of its workers. The workers of Deno have a `location`, too. */
export function isBrowser(): boolean {
  const { location, Deno } = globalThis as { location?: unknown; Deno?: unknown };
  return Deno === undefined && location !== undefined;
}

/** Returns a random pause after so many sockets in a row have not opened. */
export function throttledPauseMs(unopened: number): number {
  const longestMs = Math.min(PAUSE_MS_MAX_IDLE, PAUSE_MS_MIN * 4 ** unopened);
  return (longestMs * (1 + Math.random())) / 2;
}
