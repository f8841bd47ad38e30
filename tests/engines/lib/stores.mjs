/** The store of an engine, for tests below `DistributedCache`. */
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

/**
 * Returns the signal of a call, as the cache makes it. Without `endsAt`, a connection that has been
 * silent for some seconds would be closed at once, instead of when its calls time out.
 */
export function callSignal() {
  const endsAt = performance.now() + LONG_TIMEOUT_MS;
  return Object.assign(AbortSignal.timeout(LONG_TIMEOUT_MS), { endsAt });
}

/** Reads a key from a store, and returns its version in hex, as conditional writes take it. */
export async function readFrom(store, key, signal = callSignal()) {
  const found = await store.read(key, signal);
  return (
    found && {
      ...found,
      bytes: found.value,
      remainingMs: found.expiresAtMs - Date.now(),
      version: Buffer.from(found.version).toString('hex'),
    }
  );
}
