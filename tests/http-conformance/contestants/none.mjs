/** A control without any cache, which gives the baseline score of the harness. */
export const edition = 'private';

/** Starts nothing: every request goes to the origin. */
export async function start(origin) {
  return { fetch: globalThis.fetch, base: origin, stop: async () => {} };
}
