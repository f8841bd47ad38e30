/**
 * Bodies while they are stored. Each is split for two readers: the caller and the store.
 *
 * `tee()` would buffer unread data without limit. Here the network is read at most {@link AHEAD}
 * ahead of the caller, or at the store's pace if other requests wait for the response.
 */

import { outsideRequest } from '../../base/platform.js';
import type { Bucket } from '../storage/bucket.js';
import { TOO_LONG, TooLong } from '../storage/buffered-body.js';
import { CALL_MS } from '../storage/timeouts.js';

/** How many bytes a reader may be behind. */
const AHEAD = { highWaterMark: 1_048_576, size: (chunk: Uint8Array) => chunk.byteLength };

type Controller = ReadableStreamDefaultController<Uint8Array>;

const isFull = (half: Controller | undefined): boolean =>
  half !== undefined && (half.desiredSize ?? 0) <= 0;

/** A body as two streams. If the caller cancels its stream, that of the store gets an error. */
export class SplitBody {
  readonly caller: ReadableStream<Uint8Array>;
  readonly store: ReadableStream<Uint8Array>;
  /** Whether a caller gets the first stream. If not, the store sets the pace. */
  readonly hasCaller: boolean;
  /** Called with the length of each chunk for the store, and without an argument at the end. */
  onStored: (bytes?: number) => void = () => undefined;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  /** How many more bytes make the body whole; NaN if only its end tells. */
  #missing = NaN;
  #onWhole: (() => void) | undefined;
  #caller: Controller | undefined;
  #store: Controller | undefined;
  #isAtStorePace: boolean;
  #hasFailed = false;
  #wake = (): void => undefined;

  constructor(body: ReadableStream<Uint8Array>, hasCaller: boolean) {
    this.#reader = body.getReader();
    this.hasCaller = hasCaller;
    this.#isAtStorePace = !hasCaller;
    this.caller = this.#stream({
      start: (controller) => void (this.#caller = hasCaller ? controller : undefined),
      cancel: (reason) => this.#cancelCaller(reason),
    });
    this.store = this.#stream({
      start: (controller) => void (this.#store = controller),
      cancel: (reason) => this.#cancelStore(reason),
    });
    // After an abort the caller may never read again, so only this can free what was read ahead.
    this.#reader.closed.catch(() => {
      this.#hasFailed = true;
      this.#wake();
    });
    void this.#run();
  }

  /** At the store's pace, the store gets the whole body even if the caller does not read. */
  setPace(reader: 'caller' | 'store'): void {
    this.#isAtStorePace = reader === 'store' || !this.hasCaller;
    this.#wake();
    if (!this.#isAtStorePace && this.#caller === undefined) {
      this.#cancelCaller(undefined).catch(() => undefined);
    }
  }

  /**
   * Calls `call` just before the caller can have the whole body: at its end, or after `length`
   * bytes, since a client of a server does not wait for more. Call it before the first `await`.
   */
  whenWhole(length: number, call: () => void): void {
    this.#missing = length;
    this.#onWhole = call;
    this.#count(0);
  }

  /** Ends the store's stream with an error. The caller's stream continues. */
  giveUp(reason: unknown): void {
    this.#store?.error(reason);
    this.#cancelStore(reason).catch(() => undefined);
  }

  #stream(source: UnderlyingDefaultSource<Uint8Array>): ReadableStream<Uint8Array> {
    const pull = (): void => {
      this.#wake();
    };
    return new ReadableStream({ ...source, pull }, AHEAD);
  }

  async #run(): Promise<void> {
    try {
      for (;;) {
        while (!this.#isAtEnd() && !this.#hasRoom()) {
          const woken = new Promise<void>((resolve) => (this.#wake = resolve));
          if (this.#caller && !isFull(this.#caller)) {
            // The caller waits for the store, which may never continue.
            unless(woken, CALL_MS, () => {
              this.giveUp(new Error('the storage has stopped writing'));
            });
          }
          await woken;
        }
        const { done, value } = await this.#reader.read();
        this.#count(value?.byteLength);
        if (done) {
          this.#caller?.close();
          this.#store?.close();
          return;
        }
        // A copy, because the caller may transfer or overwrite its chunk.
        this.#store?.enqueue(new Uint8Array(value));
        if (this.#store !== undefined) {
          this.onStored(value.byteLength);
        }
        this.#caller?.enqueue(value);
      }
    } catch (error) {
      this.#caller?.error(error);
      this.#store?.error(error);
    } finally {
      this.onStored();
    }
  }

  /** Counts the bytes of a chunk; without any, the body has ended. */
  #count(bytes: number | undefined): void {
    if (bytes === undefined || (this.#missing -= bytes) <= 0) {
      this.#onWhole?.();
      this.#onWhole = undefined;
    }
  }

  /** Whether only the end or an error is left to read. That needs no room, and lookups wait. */
  #isAtEnd(): boolean {
    return this.#missing === 0 || this.#hasFailed;
  }

  #hasRoom(): boolean {
    const ignoresCaller = this.#isAtStorePace && this.#store !== undefined;
    return !(isFull(this.#store) || (!ignoresCaller && isFull(this.#caller)));
  }

  async #cancelCaller(reason: unknown): Promise<void> {
    this.#caller = undefined;
    this.#wake();
    if (this.#isAtStorePace && this.#store !== undefined) {
      return;
    }
    this.#store?.error(reason ?? new DOMException('the caller has cancelled', 'AbortError'));
    await this.#cancelStore(reason);
  }

  async #cancelStore(reason: unknown): Promise<void> {
    this.#store = undefined;
    this.onStored();
    this.#wake();
    if (this.#caller === undefined) {
      await this.#reader.cancel(reason);
    }
  }
}

/** How long other requests, and `close`, wait for a body of unknown length. */
export const SHORT_WAIT_MS = 1_000;
/** How long `settled` waits for a body of unknown length. */
export const LONG_WAIT_MS = 5_000;
/** How long such a body is read if the cache cannot detect that its caller has gone. */
const UNATTENDED_MS = 60_000;

/**
 * The bodies without a `Content-Length` that one cache is storing. Each may be endless, so waits
 * for them are short, and their total size is limited to that of their bucket.
 */
export class OpenBodies {
  readonly #open = new Set<SplitBody>();
  /** The bytes that they have together, by the name of their bucket. */
  readonly #bytes = new Map<string, number>();
  #isClosed = false;

  /**
   * Stops storing a body when the open bodies exceed their bucket's limit. Resolves when the
   * store's stream has ended or failed. `isAttended`: a caller cancels the body when it is done.
   */
  watch(body: SplitBody, bucket: Bucket, isAttended: boolean): Promise<void> {
    let own = 0;
    const ended = new Promise<void>((resolve) => {
      const onStored: SplitBody['onStored'] = (bytes) => {
        const more = bytes ?? -own;
        const sum = (this.#bytes.get(bucket.name) ?? 0) + more;
        this.#bytes.set(bucket.name, sum);
        own += more;
        if (bytes === undefined) {
          this.#open.delete(body);
          resolve();
        } else if (sum > bucket.records.maxBytes) {
          body.giveUp(new TooLong(TOO_LONG));
        }
      };
      body.onStored = onStored;
    });
    this.#open.add(body);
    if (this.#isClosed || !isAttended) {
      unless(ended, this.#isClosed ? SHORT_WAIT_MS : UNATTENDED_MS, () => {
        body.giveUp(endless());
      });
    }
    return ended;
  }

  /** Stops storing all unfinished bodies. Bodies that start later get only a short time. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const body of this.#open) {
      body.giveUp(endless());
    }
    // Lets the work that waits for their end continue first.
    await Promise.resolve();
  }
}

/** Sets a timer that keeps no process alive. */
export function later(ms: number, call: () => void): ReturnType<typeof setTimeout> {
  const timer = outsideRequest(() => setTimeout(call, ms));
  (timer as { unref?: () => void }).unref?.();
  return timer;
}

/** Calls `late` after `ms` unless `ended` has resolved. The timer keeps no process alive. */
export function unless(ended: Promise<unknown>, ms: number, late: () => void): void {
  const timer = later(ms, late);
  void ended.then(() => {
    clearTimeout(timer);
  });
}

const endless = (): Error => new DOMException('the body does not end', 'AbortError');
