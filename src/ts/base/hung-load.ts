/** The warning of both caches about a load that may never end. */

import { warnOnce } from './warning.js';

/**
 * Warns that calls still join a long load that has no `timeout`. They start no second load, since
 * healthy loads that wait in a queue would then pile up. The message has no key, which may be
 * secret.
 */
export function warnOfHungLoad(): void {
  warnOnce(
    'calls are waiting for a load that has run for a long time and has no timeout. If it hangs, ' +
      'all calls for its key hang too. Pass the option timeout; see docs/caching/timeouts.md',
  );
}
