/** The store of an engine, for tests below `DistributedCache`. */
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

/** Resolves with what a store holds of a key, with its version as conditions name it. */
export async function readFrom(store, key, signal = AbortSignal.timeout(LONG_TIMEOUT_MS)) {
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
