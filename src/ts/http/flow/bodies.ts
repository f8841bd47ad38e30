/**
 * Splits a body for two readers: the caller and the store.
 *
 * `tee()` would buffer without limit what one of them has not read. Here the network is read at the
 * caller's pace after {@link AHEAD_BYTES}, or at the store's pace if other requests wait for it.
 */

import type { Bucket } from '../storage/bucket.js';
import { TooLong } from '../storage/buffered-body.js';

/** How many bytes a reader may be behind. */
const AHEAD_BYTES = 1 << 20;

/** The two readers' streams. */
export interface Halves {
  readonly caller: ReadableStream<Uint8Array>;
  readonly store: ReadableStream<Uint8Array>;
  /** Ignores the caller's pace and gives the store the whole body; with false, no longer. */
  readonly hurry: (isHurried?: boolean) => void;
  /** Ends the store's stream with an error. The caller's goes on. */
  giveUp(reason: unknown): void;
  /** Called with the length of each chunk for the store, and with nothing when none follows. */
  onStored: (bytes?: number) => void;
}

/** Splits a body. If the caller cancels, the store's stream gets an error. */
export function split(body: ReadableStream<Uint8Array>): Halves {
  return new Splitter(body.getReader()).halves;
}

/** Returns the halves of a body that only the store reads. */
export function withoutCaller(body: ReadableStream<Uint8Array>): Halves {
  const halves = split(body);
  halves.hurry();
  void halves.caller.cancel();
  return Object.assign(halves, { hurry: () => undefined });
}

type Controller = ReadableStreamDefaultController<Uint8Array>;

class Splitter {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly halves: Halves;
  #caller: Controller | undefined;
  #store: Controller | undefined;
  #isHurried = false;
  #wake = (): void => undefined;

  constructor(reader: ReadableStreamDefaultReader<Uint8Array>) {
    this.#reader = reader;
    const strategy = { highWaterMark: AHEAD_BYTES, size: (chunk: Uint8Array) => chunk.byteLength };
    const pull = (): void => {
      this.#wake();
    };
    const caller = new ReadableStream<Uint8Array>(
      {
        start: (controller) => void (this.#caller = controller),
        pull,
        cancel: (reason) => this.#cancelCaller(reason),
      },
      strategy,
    );
    const store = new ReadableStream<Uint8Array>(
      {
        start: (controller) => void (this.#store = controller),
        pull,
        cancel: (reason) => this.#cancelStore(reason),
      },
      strategy,
    );
    const hurry = (isHurried = true): void => {
      this.#isHurried = isHurried;
      this.#wake();
      if (!isHurried && this.#caller === undefined) {
        this.#cancelCaller(undefined).catch(() => undefined);
      }
    };
    const giveUp = (reason: unknown): void => {
      this.#store?.error(reason);
      this.#cancelStore(reason).catch(() => undefined);
    };
    this.halves = { caller, store, hurry, giveUp, onStored: () => undefined };
    void this.#run();
  }

  async #run(): Promise<void> {
    try {
      for (;;) {
        while (!this.#hasRoom()) {
          await new Promise<void>((resolve) => (this.#wake = resolve));
        }
        const { done, value } = await this.#reader.read();
        if (done) {
          this.#caller?.close();
          this.#store?.close();
          return;
        }
        // A copy, because the caller may transfer or overwrite its chunk.
        this.#store?.enqueue(new Uint8Array(value));
        if (this.#store !== undefined) {
          this.halves.onStored(value.byteLength);
        }
        this.#caller?.enqueue(value);
      }
    } catch (error) {
      this.#caller?.error(error);
      this.#store?.error(error);
    } finally {
      this.halves.onStored();
    }
  }

  #hasRoom(): boolean {
    const lacks = (half: Controller | undefined): boolean =>
      half !== undefined && (half.desiredSize ?? 0) <= 0;
    const isHurried = this.#isHurried && this.#store !== undefined;
    return !(lacks(this.#store) || (!isHurried && lacks(this.#caller)));
  }

  async #cancelCaller(reason: unknown): Promise<void> {
    this.#caller = undefined;
    this.#wake();
    if (this.#isHurried && this.#store !== undefined) {
      return;
    }
    this.#store?.error(reason ?? new DOMException('the caller has cancelled', 'AbortError'));
    await this.#cancelStore(reason);
  }

  async #cancelStore(reason: unknown): Promise<void> {
    this.#store = undefined;
    this.halves.onStored();
    this.#wake();
    if (this.#caller === undefined) {
      await this.#reader.cancel(reason);
    }
  }
}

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
        } else if (sum > bucket.records.maxBytes) {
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
