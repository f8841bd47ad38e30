/** The times at which a page creates WebSockets that never open. */

/** Runs in a page, before its scripts. */
export function recordFailedSockets() {
  globalThis.failedSockets = [];
  globalThis.WebSocket = class extends WebSocket {
    constructor(...words) {
      super(...words);
      const createdAt = performance.now();
      const record = () => globalThis.failedSockets.push(createdAt);
      this.addEventListener('error', record);
      this.addEventListener('open', () => this.removeEventListener('error', record));
    }
  };
}

/** Waits for the `count`th such socket, and resolves with its time since the one before. */
export async function pauseBeforeFailure(frame, count) {
  await frame.waitForFunction((count) => globalThis.failedSockets.length >= count, count);
  const times = await frame.evaluate(() => globalThis.failedSockets);
  return times[count - 1] - times[count - 2];
}
