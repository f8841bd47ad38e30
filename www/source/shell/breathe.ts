/** Yields to the event loop during long work, in a page or a worker. */

/**
 * Resolves after pending tasks have run. Call it to split long work into slices. It does not use
 * `scheduler.yield()`, which resumes before timers, so no chart would be drawn in the meantime.
 */
export async function breathe(): Promise<void> {
  const { port1, port2 } = new MessageChannel();
  await new Promise((resolve) => {
    port1.onmessage = resolve;
    port2.postMessage(null);
  });
  port1.close();
}
