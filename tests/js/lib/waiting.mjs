/** Waiting for what other ends of sockets and threads do. */

/** Resolves when `holds`; the test's own timeout is the limit. */
export async function until(holds) {
  while (!holds()) {
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
