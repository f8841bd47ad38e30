/**
 * The calls of one cache to its engine: when each is sent, and when it is given up.
 *
 * **Deadlines.** A signal and a timer cost more than a call to Redis. So calls with one timeout
 * that begin at about the same time form a cohort, which has one of each.
 *
 * **Window.** What was sent cannot be taken back, and delays all that follows. So only as many
 * calls are under way as the engine answers in time. A call that was the n-th under way and took
 * t shows that it answers n / t; the window is what that rate gives in the middle between a round
 * trip and the timeout. It grows on a long empty line and shrinks on a full one. The calls of
 * one turn count once it is over: a burst has no time to find out how much a long line carries.
 *
 * **Queue.** Other calls wait in their order, which keeps that of writes. Those that have too
 * little time left are passed over, or under overload each would start when it is too late.
 */

import { CacheConnectionError } from '../links/errors.js';
import { startTimeout } from '../links/timeout.js';
import type { CallSignal, EngineStore } from './store.js';

/** Calls that share a deadline. */
interface Cohort {
  readonly timeoutMs: number;
  readonly controller: AbortController;
  readonly signal: CallSignal & { readonly endsAt: number };
  readonly calls: Set<Call>;
  /** Until when calls may join. */
  openUntil: number;
  readonly stopTimer: () => void;
}

interface Call {
  readonly cohort: Cohort;
  readonly send: (signal: CallSignal) => Promise<unknown>;
  readonly resolve: (answer: never) => void;
  readonly reject: (error: unknown) => void;
  sentAt: number;
  /** How many calls were under way once it was sent; 0 before. */
  ahead: number;
}

/** A cohort is open for this share of its timeout, and its calls end later by that much at most. */
const COHORT_SHARE = 1 / 128;
const WINDOW_START = 512;
const WINDOW_MIN = 8;
/** How many calls of one turn may go beyond the window; none for a while after a timeout. */
const BURST_MAX = 32_768;
const WARY_MS = 10_000;
/** A call from the queue needs so many times the last latency, up to this share of its time. */
const MARGIN = 2;
const NEEDED_SHARE_MAX = 7 / 8;

/** The calls under way and those that wait. */
export class EngineCalls {
  readonly #name: string;
  readonly #store: EngineStore;
  readonly #onEnd: () => void;
  readonly #cohorts = new Set<Cohort>();
  #newest: Cohort | undefined;
  #queue: Call[] = [];
  #head = 0;
  #underWay = 0;
  /** The calls that were sent in this turn. They leave when it ends, which a burst delays. */
  #leaving: Call[] = [];
  #window = WINDOW_START;
  #waryUntil = -1;
  #roundTripMs = Infinity;
  /** The latency of calls from the queue. That of others includes the burst that filled it. */
  #queuedMs = 0;
  /** When the last answer came, and when its call was sent. */
  #heardAt = 0;
  #heardSentAt = 0;

  /** `onEnd` is called after each call. */
  constructor(name: string, store: EngineStore, onEnd: () => void) {
    this.#name = name;
    this.#store = store;
    this.#onEnd = onEnd;
  }

  /** Settles as `send` does, at the latest soon after `timeoutMs`; errors have one of our codes. */
  run<T>(timeoutMs: number, send: (signal: CallSignal) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const refusal = this.#store.refuse?.(this.#queue.length - this.#head);
      if (refusal !== undefined) {
        throw refusal;
      }
      const now = performance.now();
      const cohort = this.#cohortOf(timeoutMs, now);
      const call = { cohort, send, resolve, reject, sentAt: 0, ahead: 0 };
      cohort.calls.add(call);
      const burstMax = now > this.#waryUntil ? BURST_MAX : 0;
      const counted = this.#underWay - Math.min(this.#leaving.length, burstMax);
      if (this.#store.isAtEdge || (this.#queue.length === 0 && counted < this.#window)) {
        this.#send(call, now, false);
      } else {
        this.#queue.push(call);
      }
    });
  }

  /** Rejects all calls; those that were not sent never are. */
  close(reason: unknown): void {
    for (const cohort of this.#cohorts) {
      for (const call of cohort.calls) {
        this.#end(call);
        call.reject(reason);
      }
      // In edge workers a request may not use the signal of another one.
      if (!this.#store.isAtEdge) {
        cohort.controller.abort(reason);
      }
    }
  }

  #cohortOf(timeoutMs: number, now: number): Cohort {
    if (this.#newest?.timeoutMs === timeoutMs && now <= this.#newest.openUntil) {
      return this.#newest;
    }
    const controller = new AbortController();
    const openUntil = now + timeoutMs * COHORT_SHARE;
    const signal = Object.assign(controller.signal, { endsAt: openUntil + timeoutMs });
    const stopTimer = startTimeout(signal.endsAt - now, () => {
      this.#expire(cohort);
    });
    const cohort: Cohort = {
      timeoutMs,
      controller,
      signal,
      calls: new Set(),
      openUntil,
      stopTimer,
    };
    if (this.#store.isAtEdge) {
      // In edge workers a timer ends with its request, so only one turn may share it.
      queueMicrotask(() => (cohort.openUntil = -1));
    }
    this.#cohorts.add(cohort);
    return (this.#newest = cohort);
  }

  #send(call: Call, now: number, wasQueued: boolean): void {
    call.sentAt = now;
    call.ahead = ++this.#underWay;
    if (this.#leaving.push(call) === 1) {
      queueMicrotask(this.#leave);
    }
    call.send(call.cohort.signal).then(
      (answer) => {
        if (this.#end(call)) {
          this.#heardAt = performance.now();
          this.#measure(call, this.#heardAt - call.sentAt, wasQueued);
          call.resolve(answer as never);
          this.#admit();
        }
      },
      (error: unknown) => {
        if (this.#end(call)) {
          const { code, message } = Object(error) as { code?: unknown; message?: unknown };
          const isOurs = String(code).startsWith('ERR_CACHE_');
          call.reject(isOurs ? error : this.#failure(`failed: ${String(message)}`, error));
          this.#admit();
        }
      },
    );
  }

  readonly #leave = (): void => {
    const now = performance.now();
    for (const call of this.#leaving) {
      call.sentAt = now;
    }
    this.#leaving = [];
  };

  /** Forgets a call; returns whether it had not ended before. */
  #end(call: Call): boolean {
    const { cohort } = call;
    if (!cohort.calls.delete(call)) {
      return false;
    }
    this.#underWay -= call.ahead > 0 ? 1 : 0;
    if (cohort.calls.size === 0) {
      cohort.stopTimer();
      cohort.openUntil = -1;
      this.#cohorts.delete(cohort);
    }
    return true;
  }

  #measure({ ahead, sentAt, cohort }: Call, tookMs: number, wasQueued: boolean): void {
    this.#heardSentAt = Math.max(this.#heardSentAt, sentAt);
    this.#queuedMs = wasQueued ? tookMs : Math.min(this.#queuedMs, tookMs);
    this.#roundTripMs = ahead <= WINDOW_MIN ? tookMs : Math.min(this.#roundTripMs, tookMs);
    const targetMs = (this.#roundTripMs + cohort.timeoutMs) / 2;
    const fitting = Math.max(WINDOW_MIN, (ahead * targetMs) / Math.max(tookMs, 1));
    this.#window = (tookMs <= targetMs ? Math.max : Math.min)(this.#window, fitting);
  }

  /** Sends the calls for which there is room, after one has ended. */
  #admit(): void {
    this.#onEnd();
    while (this.#head < this.#queue.length) {
      const call = this.#queue[this.#head]!;
      const now = performance.now();
      if (call.cohort.calls.has(call) && !this.#isPassedOver(call.cohort, now)) {
        if (this.#underWay >= this.#window) {
          break;
        }
        this.#send(call, now, true);
      }
      this.#head++;
    }
    if (2 * this.#head > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Whether a call from the queue would end too late, and a newer one would not. */
  #isPassedOver({ signal, timeoutMs }: Cohort, now: number): boolean {
    const neededMs = Math.min(MARGIN * this.#queuedMs, NEEDED_SHARE_MAX * timeoutMs);
    const newest = this.#queue.at(-1)!.cohort.signal;
    // A call far beyond its end has been given time back.
    return Math.abs(signal.endsAt - now) < neededMs && now + neededMs < newest.endsAt;
  }

  #expire(cohort: Cohort): void {
    const cause = new DOMException('the call has timed out', 'TimeoutError');
    const within = `within ${cohort.timeoutMs} ms`;
    const late = this.#failure(`did not answer ${within}; a write may have acted`, cause);
    const unsent = this.#failure(`had no room for the call ${within}; it was not sent`, cause);
    let sentAt = -1;
    for (const call of cohort.calls) {
      this.#end(call);
      call.reject(call.ahead > 0 ? late : unsent);
      // If later calls were answered, the line is not full: one of several servers hangs.
      if (call.ahead > 0 && call.sentAt >= this.#heardSentAt) {
        this.#window = Math.max(WINDOW_MIN, Math.min(this.#window, call.ahead / 2));
        // Or the oldest calls would take the places, end at once, and pass them on to the next.
        this.#queuedMs = cohort.timeoutMs;
      }
      sentAt = call.ahead > 0 ? call.sentAt : sentAt;
    }
    this.#waryUntil = performance.now() + WARY_MS;
    cohort.controller.abort(cause);
    if (sentAt >= 0) {
      this.#store.check?.(this.#heardAt < sentAt);
    }
    this.#admit();
  }

  #failure(what: string, cause: unknown): CacheConnectionError {
    const message = `the engine '${this.#name}' ${what}`;
    return new CacheConnectionError('ERR_CACHE_CONNECTION', message, { cause });
  }
}
