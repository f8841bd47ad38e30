/**
 * Bodies without a `Content-Length` while they are stored. Each may be endless, so nobody waits
 * long for one, and together they take no more memory than their cache has.
 */

import type { Halves } from '../rules/split.js';
import type { Bucket } from '../storage/bucket.js';
import { TooLong } from '../storage/buffered-body.js';

/** How long other requests, and `close`, wait for such a body. */
export const SHORT_WAIT_MS = 1_000;
/** How long other requests wait for one whose type is that of a file, which mostly ends. */
const FILE_WAIT_MS = 3_000;
/** How long `settled` waits for it. */
export const LONG_WAIT_MS = 5_000;
/** How long it is read if the cache cannot see whether its caller is still there. */
const UNATTENDED_MS = 60_000;

/** The open bodies of one cache. */
export class OpenBodies {
  readonly #open = new Set<Halves>();
  /** The bytes that they have together, by the name of their bucket. */
  readonly #bytes = new Map<string, number>();
  #isClosed = false;

  /**
   * Gives a body up when the open bodies exceed their bucket. Resolves when it has ended for the
   * store, in any way.
   */
  watch(body: Halves, bucket: Bucket, isAttended: boolean): Promise<void> {
    let own = 0;
    const ended = new Promise<void>((resolve) => {
      body.onStored = (bytes) => {
        const more = bytes ?? -own;
        const sum = (this.#bytes.get(bucket.name) ?? 0) + more;
        this.#bytes.set(bucket.name, sum);
        own += more;
        if (bytes === undefined) {
          this.#open.delete(body);
          resolve();
        } else if (sum > bucket.maxBytes) {
          body.giveUp(new TooLong());
        }
      };
    });
    this.#open.add(body);
    if (this.#isClosed || !isAttended) {
      unless(ended, this.#isClosed ? SHORT_WAIT_MS : UNATTENDED_MS, () => {
        body.giveUp(endless());
      });
    }
    return ended;
  }

  /** Gives up all bodies that have not ended, and soon those that come later. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const body of this.#open) {
      body.giveUp(endless());
    }
    // Lets those who wait for an end go on first.
    await Promise.resolve();
  }
}

/** Returns how long other requests wait for an open body with these fields. */
export const waitFor = (headers: string): number =>
  /^content-type:.*(html|xml|\/json|\+json|script|css|image\/|font\/|wasm)/im.test(headers)
    ? FILE_WAIT_MS
    : SHORT_WAIT_MS;

/** Calls `late` after `ms` unless `ended` has resolved. The timer keeps no process alive. */
export function unless(ended: Promise<unknown>, ms: number, late: () => void): void {
  const timer = setTimeout(late, ms);
  (timer as { unref?: () => void }).unref?.();
  void ended.then(() => {
    clearTimeout(timer);
  });
}

const endless = (): Error => new DOMException('the body does not end', 'AbortError');
