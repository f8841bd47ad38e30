/** Replaces the default timeout of one second with a long one in the examples that tests run. */
import { LONG_TIMEOUT_MS } from '../../lib/wait.mjs';

const DEFAULTS = {
  CacheNode: `maxTimeout: ${LONG_TIMEOUT_MS}`,
  // A client with `whenUnavailable` shows an outage, in which its calls wait for their timeout.
  DistributedCache: `timeout: options.whenUnavailable ? undefined : ${LONG_TIMEOUT_MS}`,
};

/** Returns `code` with long defaults for its clients and nodes. Its own options still apply. */
export function withLongTimeouts(code) {
  return code.replace(
    /\bnew (CacheNode|DistributedCache)\b/g,
    (_, name) => `((options) => new ${name}({ ${DEFAULTS[name]}, ...options }))`,
  );
}
