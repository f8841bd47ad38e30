/**
 * `fresh: true` in a cluster. Once a *forced* call has resolved, no consistent read returns a value
 * whose load began before the call. Three rules keep that true:
 *
 * 1. The call takes the usual lease, so earlier loads have ended when its loader starts.
 * 2. It shares only the run of another forced call, whose loader has not started.
 * 3. If its value is not stored, the old entry is removed, unless that is newer than the call.
 */

import { isSameVersion, type FoundEntry } from './backend.js';

/** What a forced call has read of its key. */
export class Reload {
  /** The result of its last read. */
  found: FoundEntry | undefined;
  /**
   * Whether that entry is newer than the call. The first replacement may come from an earlier load,
   * but the load of the second began after the first was written.
   */
  hasFoundNewer = false;
  #hasRead = false;
  #replacements = 0;

  /** Whether a load without the lease leaves the entry: it is newer, or in an unknown format. */
  get leavesEntry(): boolean {
    return this.hasFoundNewer || !this.#hasRead;
  }

  /** Records a read. An entry that is not live may be the old value, rewritten by `expire`. */
  record(found: FoundEntry | undefined, isLive: boolean): void {
    if (this.#hasRead && found !== undefined && !isSameVersion(found, this.found)) {
      this.#replacements++;
    }
    this.#hasRead = true;
    this.found = found;
    this.hasFoundNewer = isLive && this.#replacements >= 2;
  }
}
