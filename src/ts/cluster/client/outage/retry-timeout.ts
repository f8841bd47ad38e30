/**
 * The timeout with which a client repeats removals. If they need longer than the cache's `timeout`,
 * each would take effect, count as failed, and remove everybody's new entries again.
 *
 * So the timeout doubles when a removal times out although the engine answers a patient read.
 * Without that condition a long outage would raise it, and delay the recovery. On nodes it never
 * grows, so nodes that reply more slowly than `timeout` need a longer `timeout`.
 */

/** The timeout grows up to this. */
const TIMEOUT_MS_MAX = 60_000;
/** The read may take this many timeouts. */
const PATIENCE = 10;

/** The timeout of one kind of removal. */
export class RetryTimeout {
  ms: number;
  /** Resolves with whether the read that is under way gets an answer. */
  #reading: Promise<boolean> | undefined;

  constructor(ms: number) {
    this.ms = ms;
  }

  /** Calls `send` with the timeout, and `read` too unless an earlier read is still under way. */
  run<T>(send: (ms: number) => Promise<T>, read: (ms: number) => Promise<unknown>): Promise<T> {
    const { ms } = this;
    const start = performance.now();
    const times = (factor: number): number => Math.max(ms, Math.min(factor * ms, TIMEOUT_MS_MAX));
    const end = (isAnswered: boolean): boolean => {
      this.#reading = undefined;
      return isAnswered;
    };
    this.#reading ??= read(times(PATIENCE)).then(
      () => end(true),
      () => end(false),
    );
    const reading = this.#reading;
    const sending = send(ms);
    sending.catch(async () => {
      if (performance.now() - start >= ms / 2 && (await reading)) {
        this.ms = Math.max(this.ms, times(2));
      }
    });
    return sending;
  }
}
