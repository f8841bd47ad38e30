/**
 * `whenUnavailable: 'load'`: calls that resolve although the backend has failed them.
 *
 * Such a call is sent unless the breaker is open. If it fails, it is counted and reported, and a
 * write or removal leaves a debt. One timer pays the debts and probes the backend. It keeps no
 * process alive, and its rounds do not overlap, so neither do their timeouts.
 */

import { setIdleTimer } from '../../base/clock.js';
import type { OutageHost } from '../../base/common-cache.js';
import { CacheSerializationError } from '../../base/errors.js';
import type { Key } from '../../base/types.js';
import { abortable, checkAborted, within } from '../../base/waiting.js';
import { PROBE_MS } from '../../wasm/numbers/links.js';
import { closedError } from '../links/errors.js';
import type { Backend, EncodedKey } from './backend.js';
import { Breaker, isUnavailable, refusalOf } from './breaker.js';
import { readCall, readReading, type CheckedCall } from './call-options.js';
import { Debts, type Removal } from './debts.js';
import type { Scope } from './scope.js';
import { encodedKey, type Settings } from './settings.js';

/** How many keys `connect` reads if the first gets no answer: they lie on different servers. */
const CHECKED_KEYS = 24;

/** What a call is about; a removal of tags or of all entries has no key. */
export interface Subject<V> {
  readonly scope: Scope<V>;
  readonly key?: Key;
  readonly stored?: EncodedKey;
}

/** Whether `'load'` hides an error of the backend or the codec. */
export function isHidden(error: unknown, hidesRefusals = false): boolean {
  return isUnavailable(error)
    ? hidesRefusals || refusalOf(error) === undefined
    : error instanceof CacheSerializationError;
}

/** The breaker and the debts of one client. */
export class Outage<V> {
  readonly breaker: Breaker;
  readonly debts: Debts;
  /** True from the call of `close`, while the backend is still open for the last payments. */
  isClosed = false;
  readonly #backend: Backend;
  readonly #settings: Settings<V>;
  #isUsed = false;
  /** The key of a recent call, which the client is likely to be allowed to read. */
  #probeKey: EncodedKey | undefined;
  #probeAt = 0;
  #stopTimer: (() => void) | undefined;

  constructor(backend: Backend, settings: Settings<V>, onAnswer: () => void) {
    this.#backend = backend;
    this.#settings = settings;
    this.breaker = new Breaker(onAnswer, () => {
      this.#startTimer();
    });
    this.debts = new Debts(!settings.isolatesRequests, () => {
      this.breaker.answered();
    });
  }

  /** To be called at the start of each call. Throws if the cache is closed. */
  begin(): void {
    if (this.isClosed) {
      throw closedError();
    }
    this.#isUsed = true;
    // In edge workers a timer ends with its request, so later calls pay.
    if (this.#settings.isolatesRequests && this.debts.size > 0 && this.#isProbeDue()) {
      const paying = this.debts.payAll();
      this.#settings.waitUntil?.(paying);
    }
  }

  /** Whether a call with these options would not be sent now. */
  skips({ loadsWhenUnavailable }: Pick<CheckedCall, 'loadsWhenUnavailable'>): boolean {
    return loadsWhenUnavailable && this.breaker.isOpen;
  }

  /** Throws the last failure if the breaker is open, and probes the backend from time to time. */
  checkBreaker(key: EncodedKey | undefined): void {
    this.#probeKey = key ?? this.#probeKey;
    if (this.breaker.isOpen) {
      void (this.#isProbeDue() && this.#probe());
      throw this.breaker.failure!;
    }
  }

  /**
   * Settles as `request` does, or resolves with `undefined` if the call hides its failure. Then the
   * client owes the result of `removals`.
   */
  send<T>(
    subject: Subject<V>,
    call: CheckedCall,
    request: () => Promise<T>,
    removals?: () => readonly Removal[],
  ): Promise<T | undefined> {
    if (!call.loadsWhenUnavailable) {
      return abortable(request(), call.signal);
    }
    // The failure of a listener's own call must not call that listener again, without end.
    const isOfListener = subject.scope.root.isReporting;
    const watched = async (): Promise<T> => {
      this.checkBreaker(subject.stored);
      const answer = request();
      this.breaker.watch(answer, call.timeout);
      return abortable(answer, call.signal);
    };
    return watched().catch((error: unknown) => {
      // A call that rejects owes nothing: a write that was rejected unsent is never sent.
      checkAborted(call.signal);
      this.begin();
      if (!isHidden(error) || (removals !== undefined && !this.debts.add(removals()))) {
        throw error;
      }
      if (removals !== undefined) {
        subject.scope.count('owed');
        this.#startTimer();
      }
      const what = removals === undefined ? 'a call goes on as a miss' : 'a removal is owed';
      if (isOfListener) {
        subject.scope.count('failed');
      } else {
        subject.scope.reportFailure(what, error, subject.key);
      }
      return undefined;
    });
  }

  /** Returns what an adapter needs to follow the `whenUnavailable` of a cache or namespace. */
  hostOf(scope: Scope<V>): OutageHost {
    const call = readCall(scope.settings);
    return {
      check: () => {
        if (call.loadsWhenUnavailable) {
          this.checkBreaker(undefined);
        }
      },
      attempt: (work) => this.send({ scope }, call, work),
    };
  }

  /** Resolves when the backend has answered a request that was sent after this call began. */
  async connect(): Promise<void> {
    const wasUsed = this.#isUsed;
    this.begin();
    await this.#backend.connect();
    // Otherwise the greeting was that request.
    if (wasUsed) {
      const read = (at: number) => this.#ask(encodedKey(`${this.#settings.stem}c${at}`));
      const first = read(0);
      const early = first.then(() => true).catch(() => false);
      if ((await within(this.#settings.timeout / 4, early)) !== true) {
        const others = Array.from({ length: CHECKED_KEYS - 1 }, (_, at) => read(at + 1));
        const ended = Promise.allSettled(others).then(() => first);
        await Promise.race([ended, ...[first, ...others].map((one) => one.catch(() => ended))]);
      }
      this.breaker.answered();
    }
  }

  /** Refuses further calls, and tries once more to pay; `undefined` if nothing is owed. */
  close(root: Scope<V>): Promise<void> | undefined {
    this.isClosed = true;
    this.#stopTimer?.();
    const report = (failures: unknown[]): void => {
      if (failures.length > 0) {
        root.reportLoss(this.debts.size, failures[0]);
      }
    };
    return this.debts.size === 0 ? undefined : this.debts.payAll(true).then(report);
  }

  #isProbeDue(): boolean {
    const isDue = performance.now() >= this.#probeAt;
    this.#probeAt = isDue ? performance.now() + PROBE_MS : this.#probeAt;
    return isDue;
  }

  async #probe(): Promise<void> {
    if (this.#probeKey !== undefined) {
      const asking = this.#ask(this.#probeKey);
      this.breaker.watch(asking, this.#settings.timeout);
      await asking.catch(() => undefined);
    }
  }

  /** Resolves if the backend answers a read, even with an error that is about this key alone. */
  async #ask(key: EncodedKey): Promise<void> {
    try {
      await this.#backend.get(key, readReading(this.#settings), this.#backend.hasBriefReads);
    } catch (error) {
      if (this.isClosed || (isUnavailable(error) && refusalOf(error) !== 'key')) {
        throw error;
      }
    }
  }

  #startTimer(): void {
    const round = async (): Promise<void> => {
      await Promise.all([this.debts.payAll(), this.breaker.isOpen && this.#probe()]);
      this.#stopTimer = undefined;
      if (this.debts.size > 0 || this.breaker.isOpen) {
        this.#startTimer();
      }
    };
    if (!this.isClosed && !this.#settings.isolatesRequests) {
      this.#stopTimer ??= setIdleTimer(() => void round(), PROBE_MS);
    }
  }
}
