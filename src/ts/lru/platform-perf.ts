/** The clock of caches without the option `perf`. */

import type { Perf } from './types.js';

const platform = (): Perf => globalThis.performance ?? Date;

const own = /* @__PURE__ */ platform();
let asked = own;
let offset = 0;
let latest = 0;
/** The time of the platform's own clock when a fake one was last read. */
let ownLatest = 0;

/**
 * The current `performance`. Fake timers replace it by one that starts at 0, and restore it later.
 * In both cases the time continues from where it was.
 */
export const platformPerf: Perf = {
  now() {
    const perf = platform();
    if (perf !== asked) {
      asked = perf;
      offset = perf === own ? Math.max(0, latest - ownLatest) : latest;
    }
    if (perf !== own) {
      ownLatest = own.now();
    }
    latest = perf.now() + offset;
    return latest;
  },
};
