/**
 * Waiting for a lease that another client holds.
 *
 * A load that stores nothing passes its lease to one waiter, so the others would load one after the
 * other. Therefore it leaves *notes*, short-lived entries that waiters read. `settings.ts` names
 * their two kinds.
 *
 * After a value that cannot be cached, all waiters load concurrently. After a lost one (a failure,
 * a change of the key) they wait for one more load. Only the holder of the lease stores its value.
 * A call waits for `maxLoadTime` in total, however many loads that covers.
 *
 * Waiters poll. Waking them by Pub/Sub would need one more connection and one more right.
 */

import { pause, within } from '../../../base/waiting.js';
import { POLL_MS_MAX, POLL_MS_MIN } from '../../../wasm/numbers/engines.js';
import { NOTE_EMPTY } from '../../../wasm/numbers/envelope.js';
import type { FoundEntry, Taken } from '../backend.js';
import { FAILURE_NOTE, type NoteKind } from '../settings.js';

/** The shortest pause between two looks at a lease, which cost far less than an attempt. */
const LOOK_MS_MIN = 3;

/** A call's waiting, from the first lease that it did not get. */
export class Wait {
  /** The last of these leases. */
  taken: Taken = {};
  readonly #since = performance.now();
  /** The versions of the last notes. */
  readonly #versions: Partial<Record<NoteKind, string>> = {};
  #losses = 0;

  /** How long it has lasted. */
  get ms(): number {
    return performance.now() - this.#since;
  }

  /** Resolves when the next attempt is due: soon after the lease has ended, if that can be seen. */
  async pause(): Promise<void> {
    const { isStillHeld } = this.taken;
    const share = (part: number, least: number) =>
      Math.min(Math.max(this.ms / part, least), POLL_MS_MAX);
    if (isStillHeld === undefined) {
      return pause(share(8, POLL_MS_MIN) * (0.5 + Math.random()));
    }
    // A write of the key ends no lease, so an attempt is due after some time in any case.
    const end = performance.now() + POLL_MS_MAX;
    const poll = async (): Promise<void> => {
      do {
        await pause(share(12, LOOK_MS_MIN));
      } while (performance.now() < end && (await isStillHeld()));
    };
    // The attempt reports a failure.
    await within(POLL_MS_MAX, poll()).catch(() => undefined);
  }

  /**
   * Records a note that was read; returns whether it ends the waiting. The first one is from an
   * earlier load, and after one lost value the next load may succeed.
   */
  record(kind: NoteKind, note: FoundEntry | undefined): boolean {
    const before = this.#versions[kind];
    this.#versions[kind] = note?.version.join() ?? '';
    const isNew = note !== undefined && before !== undefined && before !== this.#versions[kind];
    return isNew && (kind === FAILURE_NOTE || note.value[0] === NOTE_EMPTY || ++this.#losses > 1);
  }
}
