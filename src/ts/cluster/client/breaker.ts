/**
 * The circuit breaker of `whenUnavailable: 'load'`: while it is open, such calls run their loader
 * at once. Other calls ignore it, so writes and deletes are always sent or rejected.
 *
 * `src/cluster/client/loads.rs` has the same rules.
 */

import { CacheConnectionError } from '../links/errors.js';
import { FAILURES_MAX, PROBE_MS, OPEN_MS } from '../../wasm/numbers/links.js';

/** Tracks whether the backend of a cache has stopped answering. */
export class Breaker {
  /** False from a failed call until the next answer, also while the breaker is closed. */
  isAnswering = true;
  readonly #onAnswer: () => void;
  #failures = 0;
  #answers = 0;
  #openUntil = 0;
  #probeAt = 0;

  constructor(onAnswer: () => void) {
    this.#onAnswer = onAnswer;
  }

  /** Whether the breaker is open. If so, calls `probe`, at most once every `PROBE_MS`. */
  isOpen(probe: () => void): boolean {
    if (this.#failures < FAILURES_MAX || performance.now() > this.#openUntil) {
      return false;
    }
    if (performance.now() >= this.#probeAt) {
      this.#probeAt = performance.now() + PROBE_MS;
      probe();
    }
    return true;
  }

  /** Closes it, since a call has succeeded. */
  answered(): void {
    this.#failures = 0;
    this.#answers++;
    this.isAnswering = true;
    this.#onAnswer();
  }

  /**
   * Records the outcome of a call that has just started. A failure counts only if it was slow and
   * no call succeeded meanwhile: an overloaded or partly available cache is still useful.
   */
  watch(call: Promise<unknown>, timeoutMs: number): void {
    const [answers, start] = [this.#answers, performance.now()];
    call.then(
      () => {
        this.answered();
      },
      (error: unknown) => {
        const now = performance.now();
        this.isAnswering &&= !isUnavailable(error);
        if (isUnavailable(error) && answers === this.#answers && now - start >= timeoutMs / 2) {
          this.#failures++;
          this.#openUntil = now + timeoutMs + OPEN_MS;
        }
      },
    );
  }
}

/** Whether a call has failed because nodes or an engine do not answer, not because of the key. */
export function isUnavailable(error: unknown): boolean {
  return error instanceof CacheConnectionError && error.code !== 'ERR_CACHE_TOO_LARGE';
}
