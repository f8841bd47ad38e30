/** Retries calls whose response was lost because a server died. */
import { CacheConnectionError } from 'tidecache/cluster';

/** How long to keep retrying. */
const PATIENCE_MS = 120_000;

/** Calls `work`, and retries after each `CacheConnectionError` for up to `PATIENCE_MS`. */
export async function repeated(work) {
  const end = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof CacheConnectionError) || Date.now() > end) throw error;
    }
  }
}
