/** The clock of caches without the option `perf`. */

import { platformDateNow } from '../../base/clock.js';
import type { Perf } from './types.js';

/** The platform's own clock, from its first reading on: Node takes a millisecond to load it. */
let own: Perf | undefined;
let asked: Perf | undefined;
/** `ownLatest` is the time of the platform's own clock when a fake one was last read. */
const times = { offset: 0, latest: 0, ownLatest: 0 };

/**
 * The current `performance`. Fake timers replace it by one that starts at 0, and restore it later.
 * In both cases the time continues from where it was.
 */
export const platformPerf: Perf = {
  now() {
    const perf = globalThis.performance ?? Date;
    if (perf !== asked) {
      asked = perf;
      if (own === undefined && Date.now === platformDateNow) {
        own = perf;
        times.ownLatest = own.now();
      }
      times.offset = perf === own ? Math.max(0, times.latest - times.ownLatest) : times.latest;
    }
    if (perf !== own && own !== undefined) {
      times.ownLatest = own.now();
    }
    return (times.latest = perf.now() + times.offset);
  },
};
