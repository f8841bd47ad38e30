/**
 * Bodies without a `Content-Length` while they are stored. Each may be endless, so nobody waits
 * long for one, and together they take no more memory than their cache has.
 */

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

/** A body that the cache can give up. */
export interface OpenBody {
  readonly stream: ReadableStream<Uint8Array>;
  /** Resolves when the stream has ended in any way. */
  readonly ended: Promise<true>;
}

/** The open bodies of one cache. */
export class OpenBodies {
  /** The function that gives up each. */
  readonly #open = new Set<(reason: unknown) => void>();
  /** The bytes that they have together, by the name of their bucket. */
  readonly #bytes = new Map<string, number>();
  #isClosed = false;

  /** Returns `body` as a stream that fails when the open bodies exceed their bucket. */
  watch(body: ReadableStream<Uint8Array>, bucket: Bucket, isAttended: boolean): OpenBody {
    const reader = body.getReader();
    let bytes = 0;
    let controller: ReadableStreamDefaultController<Uint8Array>;
    let resolve: (isEnded: true) => void;
    const ended = new Promise<true>((given) => (resolve = given));
    const add = (more: number): number => {
      const sum = (this.#bytes.get(bucket.name) ?? 0) + more;
      this.#bytes.set(bucket.name, sum);
      bytes += more;
      return sum;
    };
    const end = (): void => {
      this.#open.delete(giveUp);
      add(-bytes);
      resolve(true);
    };
    const giveUp = (reason: unknown): void => {
      end();
      controller.error(reason);
      reader.cancel(reason).catch(() => undefined);
    };
    const pull = async (): Promise<void> => {
      const { done, value } = await reader.read();
      if (done) {
        // After `giveUp` this throws, which has no effect.
        controller.close();
        end();
      } else if (this.#open.has(giveUp)) {
        if (add(value.byteLength) > bucket.maxBytes) {
          throw new TooLong();
        }
        controller.enqueue(value);
      }
    };
    this.#open.add(giveUp);
    const stream = new ReadableStream<Uint8Array>({
      start: (given) => void (controller = given),
      pull: () => pull().catch(giveUp),
      cancel: giveUp,
    });
    if (this.#isClosed || !isAttended) {
      unless(ended, this.#isClosed ? SHORT_WAIT_MS : UNATTENDED_MS, () => {
        giveUp(endless());
      });
    }
    return { stream, ended };
  }

  /** Gives up all bodies that have not ended, and soon those that come later. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const giveUp of this.#open) {
      giveUp(endless());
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
