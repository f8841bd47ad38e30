/** Polling for events from other sockets and threads. */

/** Resolves when `holds()` is true. Only the test's own timeout limits the wait. */
export async function until(holds) {
  while (!holds()) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
