/**
 * One run of a loader, from the lease to the stored value. It has these phases:
 *
 * | From            | When                                         | To      |
 * |-----------------|----------------------------------------------|---------|
 * | reading tags    | the tag markers are read, the batch is ready | loading |
 * | loading         | the loader returns                           | loaded  |
 * | loaded          | the value is encoded, and the lease is held  | storing |
 * | loaded, storing | the value is stored, or will not be          | ended   |
 *
 * An error leaves a run in its phase. So does an abort, since it cannot stop a loader.
 *
 * A *token* is the content of a tag marker, and so the version of a tag (`markers.ts`). A run reads
 * the tokens before it calls the loader, so that an invalidation during the load is noticed.
 */

import type { Encoded } from '../../../base/codec.js';
import type { InRequestContext } from '../../../base/common-cache.js';
import { isCausedByData } from '../../../base/data-errors.js';
import { CacheLoadError } from '../../../base/errors.js';
import { withSignal } from '../../../base/lazy-signal.js';
import { whyUnwanted } from '../../../base/load-rules.js';
import type { Loaded } from '../../../base/load-types.js';
import {
  hasTimedOut,
  mayBeStranded,
  LOST_MS,
  overdueMs,
  type Retries,
} from '../../../base/overdue.js';
import { endsWithRequest, outsideRequest, weakly } from '../../../base/platform.js';
import { after, Flight, isAbortBy, lateLoad } from '../../../base/single-flight.js';
import type { Entry, Key, SkipReason } from '../../../base/types.js';
import { DELAY_MAX_MS, reasonOf, soon } from '../../../base/waiting.js';
import { reusable } from '../../../base/read-once.js';
import { checkSurplus } from '../../../base/surplus.js';
import { READ_ONE } from '../../../wasm/numbers/client.js';
import { ANY_TAG, NOTE_EMPTY, NOTE_LOST, NOTE_MS } from '../../../wasm/numbers/envelope.js';
import { LOAD_MS_MAX } from '../../../wasm/numbers/timing.js';
import { CacheConnectionError } from '../../links/errors.js';
import type { LoaderContext } from '../../links/types.js';
import { isSameVersion, type FoundEntry, type Lease } from '../backend.js';
import { readLoaderOptions, quorumRead, ttlOfLoaded, type StoreParams } from '../call-options.js';
import type { CheckedEntry, Entries } from '../entries/entries.js';
import { NO_TOKENS, wrap, type Tokens } from '../formats/envelope.js';
import { KeptLease } from './kept-lease.js';
import { Copies, type Answer } from './copies.js';
import type { LoadCall } from './load-call.js';
import { HELD, VOID } from '../entries/markers.js';
import { UNSTORED } from '../outage/failure-log.js';
import { FAILURE_NOTE, refreshKey, UNSTORED_NOTE, type NoteKind } from '../settings.js';

/** If an entry has been stale for this long, refreshes by other clients may have failed. */
const LONG_STALE_MS = 2000;
const NOT_CLAIMED = 'a lease or tag marker is not written';
const NOT_STORED = 'the loaded value is not stored';

/** A request to load a key and, once it is answered, the right to do so. */
export interface Claim<V> {
  /** The call whose loader is to run. */
  readonly starter: LoadCall<V>;
  /** Without a lease the value is not stored: the backend is unavailable, or `bypassesLease`. */
  readonly lease?: Lease;
  /** When the lease was asked for, by {@link RunOwner.sequence}. */
  readonly sequence?: number;
  /** The stale, due or invalidated entry that the value replaces. */
  readonly previous?: CheckedEntry<V> | undefined;
  /** Whether it loads without the lease although the backend answers, as after a note. */
  readonly bypassesLease?: boolean;
  /** Whether a write holds the key or one of its tags. */
  readonly isHeld?: boolean;
  /** Whether no caller waits for the value. */
  readonly isBackground?: boolean;
  /** Set when its call has stopped waiting for the answer. */
  isWithdrawn?: true;
  /** The run that uses it. */
  run?: LoaderRun<V> | undefined;
}

/** What has become of a loaded value. Until the run has ended: what would, if it ended now. */
interface Outcome<V> {
  readonly value: V;
  readonly isStored: boolean;
  /**
   * The value answers only calls with a lower `sequence`. A later call may have followed the
   * invalidation of a tag that was not checked when it joined, such as one that the loader added.
   */
  readonly answersBefore: number;
  /** The note for waiting clients; none if they can read the value, or an earlier note. */
  readonly note: number | undefined;
  /** Why it is not stored, if the step that has found that out knows. */
  readonly reason?: SkipReason | undefined;
  /** Whether the loader has added a tag that this client is writing. See `LoadCall.isPrivate`. */
  readonly isPrivate: boolean;
}

/** `sequence` and `calledAt` say when the loader was called; both are `Infinity` before that. */
type Phase<V> = { readonly sequence: number; readonly calledAt: number } & (
  | { readonly name: 'reading tags' | 'loading'; readonly outcome?: undefined }
  | { readonly name: 'loaded' | 'storing' | 'ended'; readonly outcome: Outcome<V> }
);

/** What a run needs of `LoaderRuns`, which documents these members. */
export interface RunOwner<V> {
  readonly entries: Entries<V>;
  readonly retries: Retries;
  readonly loaderErrors: WeakSet<Error>;
  readonly unstored: Map<Key, readonly string[]>;
  sequence: number;
  hasAddedTags: boolean;
  hasRefreshed: boolean;
  find(key: Key): LoaderRun<V> | undefined;
  holdWeakly(run: LoaderRun<V>): void;
  remove(key: Key, run: LoaderRun<V>, hasEnded: boolean): void;
  removeOutdated(call: LoadCall<V>, outdated?: FoundEntry): Promise<void>;
  recordLoad(key: Key, loadMs: number): boolean;
  recordUnstored(key: Key, markers: readonly string[]): void;
}

function reportOverdue<V>(scope: LoadCall<V>['scope'], key: Key, ms: number): void {
  scope.reportLoad(lateLoad(key, ms), key);
}

/** One run of a loader. Its value is stored before any caller gets it. */
export class LoaderRun<V> extends Flight<V> {
  /** The call whose loader runs. */
  readonly starter: LoadCall<V>;
  readonly claim: Claim<V>;
  readonly keptLease: KeptLease | undefined;
  /** Resolves when the tokens are read; `undefined` if the loader needs none. */
  readonly prepared: Promise<void> | undefined;
  /** How the value is to be stored. The loader's `setOptions` replaces it. */
  storing: StoreParams<V>;
  phase: Phase<V> = { name: 'reading tags', sequence: Infinity, calledAt: Infinity };
  /** Whether it was passed to `waitUntil`, and its error is going to be reported. */
  isAnnounced = false;
  /** Whether its loader has used the signal of its starter, and failed because that aborted. */
  isOrphaned = false;
  /** How many calls wait for its value. Those that only keep it running do not count. */
  waiting = 0;
  /** Whether it has counted in `loadErrors`. */
  #isCounted = false;
  /** The caller whose options decide which failures of the cache are hidden. */
  #mostTolerant: LoadCall<V>;
  readonly #runs: RunOwner<V>;
  readonly #entries: Entries<V>;
  /** Since when it runs in the background, by `performance.now()`. */
  #backgroundAt = Infinity;
  /** Whether its loader has taken the signal. */
  #hasGivenSignal = false;
  /** Why its last caller has left, if it has gone on. */
  #left: { readonly reason: unknown } | undefined;
  /** The tokens from before the loader. */
  #tokens: Tokens = NO_TOKENS;
  /** Set if its value may be outdated, and so must not be stored. */
  #detachedFor: SkipReason | undefined;
  /** The first error of its claim or of a marker's write. It is reported when the run ends. */
  #backendError: Error | undefined;
  /** Whether the loader has called `skip`. */
  #isSkipped = false;
  /** The copies of the loaded value. One that the application does not want stored has none. */
  #copies: Copies<V> | undefined;
  /** Releases the lease; `undefined` once the run has given it up, or if it has none. */
  #release: (() => void) | undefined;
  /** The write of its value, while that is under way. */
  #writing: Promise<Outcome<V>> | undefined;
  /** Set once it has failed. The release of the lease follows the write of the failure note. */
  #failure: { readonly noting?: Promise<unknown> } | undefined;

  constructor(runs: RunOwner<V>, claim: Claim<V>) {
    super();
    const { starter } = claim;
    this.#runs = runs;
    this.#entries = runs.entries;
    this.starter = starter;
    this.claim = claim;
    this.storing = starter.loading.storing;
    this.#mostTolerant = starter;
    this.#backendError = claim.lease?.failure;
    this.keptLease = claim.lease && this.#keepLease(claim.lease);
    this.prepared = this.#readTokens();
    const end = this.#leave.bind(this, true);
    let fail!: (reason: unknown) => void;
    const aborted = new Promise<never>((_, reject) => (fail = reject));
    this.onEnd = (reason) => {
      const cancelsLoader = this.isLoading() && !this.isAborted;
      this.#detachedFor ??= 'cancelled';
      if (reason instanceof CacheLoadError) {
        this.#failure ??= this.#fail();
      }
      end();
      fail(reason);
      if (cancelsLoader) {
        starter.scope.emit('skip', { key: starter.key, reason: this.#detachedFor });
      }
    };
    this.result = Promise.race([this.#load(), aborted]);
    this.result.then(end, end);
  }

  /** Returns itself, so that it can stand in place of a weak reference. */
  deref(): this {
    return this;
  }

  /** Whether it was started with a lease. */
  get hasLease(): boolean {
    return this.claim.lease !== undefined;
  }

  /**
   * Whether a write held its key, one of its tags, or one that the key's last loader has added.
   * That write may commit at any moment.
   */
  get isHeld(): boolean {
    for (const [name, token] of this.#tokens) {
      if (token === HELD && name !== ANY_TAG) {
        return true;
      }
    }
    return this.claim.isHeld === true;
  }

  /** Whether it waits for the backend, before or after its loader. */
  get isWaitingForBackend(): boolean {
    return this.phase.name === 'reading tags' || this.phase.name === 'storing';
  }

  /** Whether it has failed or was aborted. */
  get hasFailed(): boolean {
    return this.#failure !== undefined || this.isAborted;
  }

  /** Whether it ends when its last caller leaves. */
  get isCancellable(): boolean {
    const cannotGoOn = !this.starter.scope.settings.waitUntil && endsWithRequest();
    return cannotGoOn || (this.#hasGivenSignal && this.phase.name === 'loading');
  }

  /** Whether its loader starts after this call began, and so sees all changes before the call. */
  loadsAfter(call: LoadCall<V>): boolean {
    return call.sequence < this.phase.sequence;
  }

  /** Whether it does all that a call needs. Only a forced call needs more than a value. */
  suits(call: LoadCall<V>): boolean {
    const wanted = call.forced;
    const own = this.starter.forced;
    if (wanted === undefined) {
      return true;
    }
    const hasReadSame = own !== undefined && isSameVersion(own.found, wanted.found);
    const endsOldEntry = this.hasLease || own?.hasFoundNewer === false;
    const beginsAfter = call.sequence < (this.claim.sequence ?? this.phase.sequence);
    return hasReadSame && beginsAfter && (endsOldEntry || wanted.hasFoundNewer);
  }

  /** Whether it has a loaded value that may answer this call, also while that is being stored. */
  answers(call: LoadCall<V>): boolean {
    const { answersBefore = -Infinity, isPrivate = false } = this.phase.outcome ?? {};
    return isPrivate ? call === this.starter : call.sequence < answersBefore;
  }

  /** Returns that value, or its copies if it has any. */
  loadedFor(call: LoadCall<V>, status: Loaded<V>['status']): Answer<V> | undefined {
    if (!this.answers(call)) {
      call.isPrivate ||= this.phase.outcome?.isPrivate === true;
      return undefined;
    }
    const copies = this.#copies;
    return copies === undefined ? { value: this.phase.outcome!.value, status } : { copies, status };
  }

  /** Whether its loader has neither returned nor failed. */
  isLoading(): boolean {
    return this.phase.name === 'loading' && this.#failure === undefined;
  }

  /** Lets the run answer the callers that it has, and nothing more: its value may be outdated. */
  detach(reason: SkipReason = 'changed'): void {
    this.#detachedFor ??= reason;
    this.starter.rival?.deref()?.detach(reason);
    this.#leave(false);
  }

  /** Settles as the run does, or rejects when the call's signal aborts or its time is up. */
  joinUntilTimeout(call: LoadCall<V>, signal?: AbortSignal): Promise<V> {
    const { timeout } = call.loading.rules;
    // A lost query must not hold other calls than its own forever.
    const isOpenEnded = timeout === Infinity && call !== this.starter;
    const callMs = isOpenEnded ? Math.max(LOST_MS, call.maxLoadMs) : timeout;
    const limit = after(isOpenEnded ? callMs : call.msLeft(callMs), () =>
      lateLoad(call.key, callMs),
    );
    return this.join(signal, limit);
  }

  /** Keeps the run from being cancelled, for the rest of a call's `timeout`. */
  keep(call: LoadCall<V>): void {
    const { timeout, continueAfterTimeout } = call.loading.rules;
    this.#goOn();
    if (continueAfterTimeout || timeout > DELAY_MAX_MS) {
      this.enter();
    } else {
      outsideRequest(() => this.joinUntilTimeout(call)).catch(() => undefined);
    }
  }

  /** Notes that one of the {@link waiting} calls has timed out. */
  noteTimeout(call: LoadCall<V>): void {
    const { rules } = this.starter.loading;
    const ageMs = performance.now() - this.phase.calledAt;
    if (hasTimedOut(rules, ageMs, call.loading.rules.timeout, this.waiting - 1)) {
      this.#countTimeout();
    }
  }

  /** Counts a timeout, unless the loader has returned and only the backend is slow. */
  #countTimeout(): void {
    if (this.phase.outcome === undefined) {
      this.#countError();
    }
  }

  /** Cancels a loader that has taken its signal, or that an abort precedes. Others go on. */
  protected override abandon(reason: unknown): void {
    const isTimeout = reason instanceof CacheLoadError;
    const isWithdrawn = this.phase.name === 'reading tags' && !isTimeout && !this.#left;
    if (this.isCancellable || isWithdrawn) {
      this.abort(reason);
    } else {
      this.#left = { reason };
      this.#goOn();
      if (isTimeout) {
        this.#countTimeout();
      }
    }
  }

  #goOn(): void {
    this.#backgroundAt = Math.min(this.#backgroundAt, performance.now());
    this.#runs.holdWeakly(this);
  }

  /** Only the loader reads its signal, which aborts immediately if all callers have left by now. */
  override get signal(): AbortSignal {
    this.#hasGivenSignal = true;
    if (this.#left !== undefined && !this.hasCallers && this.isCancellable && !this.hasFailed) {
      this.abort(this.#left.reason);
    }
    return super.signal;
  }

  /** Applies the `whenUnavailable` of a call that joins: `'load'` wins over `'fail'`. */
  admit(call: LoadCall<V>): void {
    if (call.loading.loadsWhenUnavailable) {
      this.#mostTolerant = call;
    }
  }

  /** Whether it loads in place of this entry, or of none. */
  replaces(entry: CheckedEntry<V> | undefined): boolean {
    return isSameVersion(this.claim.previous?.held.found, entry?.held.found);
  }

  /** Returns whether it gives up the key and the lease for a run of `next`. It may still store. */
  yieldIfOverdue(next: LoadCall<V>): boolean {
    const { key, scope, stored, loading, earlier, maxLoadMs } = this.starter;
    const now = performance.now();
    const ms = overdueMs(
      loading.rules,
      this.#backgroundAt - this.phase.calledAt,
      earlier,
      maxLoadMs,
    );
    const isOverdue = this.phase.name === 'loading' && now >= this.phase.calledAt + ms;
    if (!isOverdue) {
      return false;
    }
    const hasWaitUntil = scope.settings.waitUntil !== undefined;
    const isLost = mayBeStranded(hasWaitUntil, this.#backgroundAt < Infinity);
    if (!isLost && !this.#runs.retries.take(now)) {
      return false;
    }
    next.rival = weakly(this);
    next.earlier = isLost ? 0 : earlier + 1;
    // In a later microtask, or the stack of the error would keep this run in memory.
    soon(reportOverdue.bind(undefined, scope, key, ms));
    this.#runs.holdWeakly(this);
    if (!this.hasLease) {
      this.#detachedFor ??= 'overtaken';
    }
    if (scope.settings.isEngine && this.hasLease) {
      // The lease keeps other clients waiting, and its release would end the value's guard.
      this.#runs.remove(stored.key, this, false);
    } else {
      this.#leave(false);
    }
    return true;
  }

  /** Resolves with whether no client has changed the key or one of its tags since the lease. */
  async isCurrent(call: LoadCall<V>): Promise<boolean> {
    const { backend, markers } = this.#entries;
    const { lease, previous } = this.claim;
    const { scope, stored, loading } = this.starter;
    const reading = quorumRead(scope.settings, call.reading);
    const named = [...this.#tokens].filter(([name]) => loading.storing.markers.includes(name));
    const read = () => this.#entries.reads.get(stored, reading, true);
    const answers = await Promise.all([
      previous === undefined
        ? backend.isCurrent(lease!, reading.timeout)
        : read().then((now) => isSameVersion(now, previous.held.found)),
      markers.areCurrent(new Map(named.filter(([, token]) => token !== VOID)), reading),
    ]);
    return answers.every(Boolean);
  }

  /** Renews the lease until `#release` is called. */
  #keepLease(lease: Lease): KeptLease {
    const { round, stored } = this.starter;
    const mayLapse = round !== undefined && round.leasesLeft-- <= 0;
    const kept = new KeptLease(this.#entries.backend, lease, mayLapse);
    this.#release = () => {
      const { note } = this.phase.outcome ?? { note: NOTE_LOST };
      const loadMs = Math.max(0, performance.now() - this.phase.calledAt);
      if (note !== undefined && this.#runs.recordLoad(stored.key, loadMs)) {
        void this.#note(UNSTORED_NOTE, note);
      }
      kept.release();
    };
    return kept;
  }

  /** Keeps further calls from joining, and releases the lease. */
  #leave(hasEnded: boolean): void {
    const release = this.#release;
    this.#release = undefined;
    this.#runs.remove(this.starter.stored.key, this, hasEnded);
    if (hasEnded && this.phase.name === 'ended') {
      this.#outdateOthers();
    }
    const isRefreshOnEngine = this.claim.previous && this.starter.scope.settings.isEngine;
    if (this.#writing !== undefined && isRefreshOnEngine === true) {
      // Otherwise this write could win against the newer value of the lease's next holder.
      void Promise.allSettled([this.#writing, this.#failure?.noting]).then(release);
    } else {
      void (this.#failure?.noting?.then(release) ?? release?.());
    }
  }

  /** Of an overdue run and its repeat, only the first to end stores its value. */
  #outdateOthers(): void {
    this.starter.rival?.deref()?.detach('overtaken');
    const next = this.#runs.find(this.starter.stored.key);
    const isRepeat = next?.replaces(this.claim.previous) && next.starter.forced === undefined;
    if (isRepeat === true && this.phase.outcome!.isStored) {
      // On nodes its write would also win against an early refresh of this value.
      next!.detach('overtaken');
    }
  }

  /** Reads the tokens of the call's tags, and of those that the key's last loader has added. */
  #readTokens(): Promise<void> | undefined {
    const { stored, markerReads, maxLoadMs } = this.starter;
    const { lease, previous } = this.claim;
    const { lifetime, markers } = this.storing;
    const former = previous?.held.tokens.keys() ?? [];
    const names = new Set([...markers, ...former, ...(this.#runs.unstored.get(stored.key) ?? [])]);
    const hadMore = previous?.isValid === true && names.size > markers.length;
    // Clients that each live for one request would never learn that the loader adds tags.
    const staleMs =
      previous?.isValid === true ? this.#entries.backend.now() - previous.held.fresh : 0;
    const mayBeStuck = !this.#runs.hasRefreshed && staleMs > LONG_STALE_MS;
    const mustStore = this.starter.isInRequest || this.starter.forced !== undefined;
    const mayAdd = this.#runs.hasAddedTags || hadMore || mayBeStuck || mustStore;
    if (lease === undefined || (names.size === 0 && !mayAdd)) {
      return undefined;
    }
    const { ttl, tail } = this.#entries.spansOf(lifetime.ttl, lifetime);
    const { timeout } = this.starter.reading;
    const onFailure = this.#recordError.bind(this);
    // A marker that expires during the load voids its value, so a long load first extends it.
    const read = (some: string[]) =>
      maxLoadMs > LOAD_MS_MAX
        ? this.#entries.markers.tokens(some, maxLoadMs, timeout, onFailure)
        : this.#entries.markers.forLoad(some, ttl + tail, timeout, onFailure, markerReads);
    const anyTag = mayAdd ? read([ANY_TAG]).catch(() => NO_TOKENS) : NO_TOKENS;
    return Promise.all([read([...names]), anyTag]).then(
      (all) => {
        this.#tokens = new Map(all.flatMap((tokens) => [...tokens]));
        if (this.isHeld) {
          // Nothing will be stored, so the lease would only keep other clients waiting.
          this.#release = undefined;
          this.keptLease!.release();
        }
      },
      (error: unknown) => {
        if (!this.#mostTolerant.loadsDespite(error)) {
          throw error;
        }
        this.starter.report('the loader runs without the cache', error);
      },
    );
  }

  /** Resolves with `followsEmptyLoad` for the loader's context, unless it cannot apply. */
  #readEmptyNote(): Promise<boolean> | undefined {
    const { scope, stored, reading, wait, isInRequest } = this.starter;
    const { lease, bypassesLease = false, isBackground = false } = this.claim;
    const hasWaited = wait !== undefined && (lease !== undefined || bypassesLease);
    if (!isInRequest || !hasWaited || isBackground) {
      return undefined;
    }
    const key = refreshKey(scope.settings.stem, UNSTORED_NOTE, stored);
    return this.#entries.reads.get(key, reading, true).then(
      (note) => note?.value[0] === NOTE_EMPTY,
      () => false,
    );
  }

  /** Takes the run through its phases, and resolves with the loader's value. */
  async #load(): Promise<V> {
    const { scope, key, stored, round, rival, loader = round!.loadOne } = this.starter;
    const readingNote = this.#readEmptyNote();
    // The loader starts in a later microtask, when the calls that share the claim have joined.
    await this.prepared;
    await round?.ready;
    const followsEmptyLoad = readingNote !== undefined && (await readingNote);
    if (this.isAborted) {
      throw reasonOf(super.signal);
    }
    const context = this.#createContext(followsEmptyLoad);
    this.#count('loads');
    const sequence = ++this.#runs.sequence;
    const calledAt = performance.now();
    this.phase = { name: 'loading', sequence, calledAt };
    const { holds } = this.#entries;
    const mayBeOfWriter = holds.isWritingTags;
    let value: V;
    try {
      value = reusable(await loader(context));
    } catch (error) {
      this.#traceEnd(true);
      if (error instanceof CacheConnectionError) {
        this.#runs.loaderErrors.add(error);
      }
      this.isOrphaned = isAbortBy(this.starter.ownSignal, error);
      await (this.#failure ??= this.#fail()).noting;
      throw error;
    }
    this.#traceEnd(false);
    // A run that was aborted by now has emitted its `skip`.
    const wasCancelled = this.isAborted;
    if (rival && rival.deref()?.isLoading() !== false) {
      this.#runs.retries.noteWin();
    }
    const answersBefore = this.#hasAddedTags || this.isHeld ? sequence : Infinity;
    const isPrivate =
      mayBeOfWriter && this.#hasAddedTags && holds.isWriting(stored.key, this.storing.markers);
    const note = followsEmptyLoad ? undefined : NOTE_EMPTY;
    const loaded: Outcome<V> = { value, isStored: false, answersBefore, note, isPrivate };
    this.phase = { name: 'loaded', sequence, calledAt, outcome: loaded };
    const unwanted = this.#whyUnwanted(value);
    const isWanted = unwanted === undefined;
    const ttl = isWanted ? ttlOfLoaded(scope.settings, this.storing, value) : undefined;
    const outcome = ttl === undefined ? loaded : await this.#store(loaded, ttl);
    const isUnstorable = outcome.reason === 'too-large' || outcome.reason === 'unserializable';
    const mustReplace = this.starter.forced !== undefined || isUnstorable;
    if (mustReplace && isWanted && !outcome.isStored) {
      this.phase = { name: 'storing', sequence, calledAt, outcome };
      await this.#removePrevious();
    }
    this.phase = { name: 'ended', sequence, calledAt, outcome };
    this.#reportEnd(outcome, context.stale !== undefined);
    if (!outcome.isStored && ttl !== undefined) {
      scope.count('unstored');
    }
    if (!outcome.isStored && !wasCancelled) {
      const reason = ttl === undefined ? (unwanted ?? 'expired') : this.#whyUnstored(outcome);
      scope.emit('skip', { key, reason });
    }
    return value;
  }

  /** Reports a hidden error of the backend, and emits the events of a stored value. */
  #reportEnd({ isStored }: Outcome<V>, isRefresh: boolean): void {
    const { scope, key } = this.starter;
    if (this.#backendError !== undefined) {
      this.starter.report(isStored ? NOT_CLAIMED : NOT_STORED, this.#backendError, UNSTORED);
    }
    if (isStored) {
      const durationMs = performance.now() - this.phase.calledAt;
      scope.emit('set', { key });
      if (isRefresh) {
        this.#runs.hasRefreshed = true;
        scope.emit('refresh', { key, durationMs });
      }
    }
  }

  #createContext(followsEmptyLoad: boolean): LoaderContext<V> & InRequestContext {
    const { scope, key } = this.starter;
    const { isBackground = false } = this.claim;
    return withSignal<Omit<LoaderContext<V> & InRequestContext, 'signal'>>(this, {
      key,
      signal: undefined,
      stale: this.#staleEntry(),
      background: isBackground,
      setOptions: (options, surplus?: unknown) => {
        checkSurplus('setOptions', 1, [options, surplus]);
        this.storing = readLoaderOptions(scope.settings, this.storing, options);
      },
      skip: () => {
        this.#isSkipped = true;
      },
      ...(followsEmptyLoad && { followsEmptyLoad }),
    });
  }

  /** Returns the loader's `stale`. A forced load also replaces an entry that it cannot decode. */
  #staleEntry(): Entry<V> | undefined {
    const { key, forced } = this.starter;
    const { previous } = this.claim;
    try {
      return previous?.isValid === true ? this.#entries.entryOf(key, previous.held) : undefined;
    } catch (error) {
      if (forced === undefined) {
        throw error;
      }
      return undefined;
    }
  }

  /** Counts a load or its failure. The runs of a round count as one. */
  #count(counter: 'loads' | 'loadErrors'): void {
    const { scope, round } = this.starter;
    if (round === undefined || round.isFirst(counter)) {
      scope.count(counter);
    }
  }

  /** Counts the run in `loadErrors`, once: it may fail after it has timed out. */
  #countError(): void {
    if (!this.#isCounted) {
      this.#isCounted = true;
      this.#count('loadErrors');
    }
  }

  /** Tells `debug` that the loader has ended. */
  #traceEnd(hasFailed: boolean): void {
    const { scope, key } = this.starter;
    if (scope.isTraced) {
      const durationMs = performance.now() - this.phase.calledAt;
      scope.trace({ kind: 'load', key, durationMs, hasFailed });
    }
  }

  /** Returns why the application does not want a loaded value stored; `undefined` if it does. */
  #whyUnwanted(value: V): SkipReason | undefined {
    const { scope, loading } = this.starter;
    const reason = whyUnwanted(loading.rules, value, this.#isSkipped);
    return reason ?? (scope.settings.enabled ? undefined : 'disabled');
  }

  /** Returns why `#store` has not stored a value. */
  #whyUnstored({ reason }: Outcome<V>): SkipReason {
    const { previous } = this.claim;
    const failure = this.#backendError && 'unavailable';
    // The backend cannot tell an entry that has expired from one that was deleted.
    const isLate = previous && previous.held.found.expiresAtMs <= this.#entries.backend.now();
    return reason ?? this.#detachedFor ?? failure ?? (isLate === true ? 'late' : 'changed');
  }

  /** Whether the loader has added tags to those of the call. */
  get #hasAddedTags(): boolean {
    return this.storing.markers.length > this.starter.loading.storing.markers.length;
  }

  /** Stores a value if it can, and resolves with the outcome. Rejects as `#encode` throws. */
  async #store(loaded: Outcome<V>, givenTtl: number): Promise<Outcome<V>> {
    const { key, stored, loading, round } = this.starter;
    const { lease, bypassesLease } = this.claim;
    const { hasEnvelope, markers, lifetime } = this.storing;
    const { sequence, calledAt } = this.phase;
    const ttl = this.#entries.jittered(givenTtl);
    const lost = { ...loaded, note: NOTE_LOST };
    const encoded = this.#encode(loaded.value);
    if (encoded === undefined) {
      return { ...loaded, reason: 'unserializable' };
    }
    try {
      this.#entries.checkSize(key, encoded, hasEnvelope ? markers : undefined);
      if (this.isHeld || loaded.isPrivate) {
        return { ...lost, reason: 'held' };
      }
      if (this.#detachedFor !== undefined || bypassesLease === true) {
        return { ...lost, reason: bypassesLease === true ? 'no-lease' : undefined };
      }
      if (lease === undefined) {
        this.#keepDuringOutage(loaded.value, markers, ttl);
        return { ...lost, answersBefore: Infinity, reason: 'unavailable' };
      }
      const hasAllTokens = markers.every((name) => (this.#tokens.get(name) ?? VOID) !== VOID);
      const outcome = hasAllTokens ? lost : { ...lost, answersBefore: sequence };
      this.phase = { name: 'storing', sequence, calledAt, outcome };
      const write = async (): Promise<Outcome<V>> => {
        if (loading.loadsWhenUnavailable) {
          this.#entries.outage.checkBreaker(stored);
        }
        return hasEnvelope
          ? this.#writeEnvelope(encoded, ttl, lost)
          : { ...lost, isStored: await this.#write(encoded, ttl) };
      };
      loading.reading.batch?.noteValue(encoded.bytes.length);
      this.#writing = round?.inTurn(write) ?? write();
      const written = await this.#writing;
      // A value that expires sooner than its load took may be gone before waiting clients read it.
      const isShortLived = givenTtl + lifetime.whileRevalidate < performance.now() - calledAt;
      return written.isStored && !isShortLived ? { ...written, note: undefined } : written;
    } catch (error) {
      this.#hideOrThrow(error);
      const isTooLarge = (error as CacheConnectionError).code === 'ERR_CACHE_TOO_LARGE';
      // A write may succeed next time, but a value that is too large counts as an empty load.
      const reason = isTooLarge ? 'too-large' : 'unavailable';
      return { ...(this.isWaitingForBackend ? lost : loaded), reason };
    } finally {
      this.#writing = undefined;
    }
  }

  /** Encodes the value and reads it back. Reports an error of its data, and throws any other. */
  #encode(value: V): Encoded | undefined {
    const { key, scope, isInRequest } = this.starter;
    const { codec } = scope.settings;
    try {
      const encoded = this.#entries.encode(key, value);
      this.#copies = isInRequest ? undefined : Copies.of(key, value, encoded, codec);
      return encoded;
    } catch (error) {
      if (!isCausedByData(error)) {
        throw error;
      }
      this.#copies = Copies.ofUnstorable(value, codec);
      this.starter.report(NOT_STORED, error, UNSTORED);
      return undefined;
    }
  }

  /** Removes the entry that the value has failed to replace, or it would still be served. */
  async #removePrevious(): Promise<void> {
    const { lease, bypassesLease = false, previous } = this.claim;
    const { forced } = this.starter;
    // A call that has rejected promises nothing, and the next forced load may need the entry.
    const isUnwanted = this.isAborted || (forced !== undefined && !this.hasCallers);
    if (isUnwanted || (bypassesLease && forced?.leavesEntry === true)) {
      return;
    }
    const hadLease = lease !== undefined && lease.failure === undefined;
    // A hold has outdated all earlier loads, and a delete would end it.
    if (forced !== undefined && !hadLease && this.claim.isHeld !== true) {
      // An earlier load may still run, or have stored its value by now.
      await this.#runs.removeOutdated(this.#mostTolerant);
    } else if (previous?.isValid === true) {
      const removing = this.#runs.removeOutdated(this.#mostTolerant, previous.held.found);
      // Only a forced call promises that the old value is gone.
      await (forced === undefined ? removing.catch(this.#hideOrThrow.bind(this)) : removing);
    }
  }

  /** Keeps a value that was loaded without the backend in the near cache, if the call uses that. */
  #keepDuringOutage(value: V, markers: readonly string[], ttl: number): void {
    const { stored, loading, isInRequest } = this.starter;
    // A cached response must not outlive the invalidation of an added tag, which is not seen now.
    const hasUncheckedTags = isInRequest && this.#hasAddedTags;
    if (loading.reading.consistency === READ_ONE && !hasUncheckedTags) {
      const copies = this.#copies;
      this.#entries.near?.keepUnstored(stored.key, copies ? copies.take() : value, markers, ttl);
    }
  }

  /**
   * Writes a value with its stale windows and tokens.
   *
   * An entry with a void or changed token is a miss. So the write need not wait for the check of
   * its tokens, and a void one tells the next load which markers to read first. But a miss never
   * replaces a valid entry.
   */
  async #writeEnvelope(value: Encoded, ttl: number, lost: Outcome<V>): Promise<Outcome<V>> {
    const { markers } = this.#entries;
    const { previous, starter } = this.claim;
    const { timeout } = this.#mostTolerant.reading;
    const { markers: names, lifetime } = this.storing;
    const spans = this.#entries.spansOf(ttl, lifetime);
    const life = ttl + spans.tail;
    const sequence = this.#hasAddedTags ? ++this.#runs.sequence : Infinity;
    this.#runs.hasAddedTags ||= this.#hasAddedTags;
    const valid = previous?.isValid === true ? previous.held.tokens : undefined;
    const onFailure = this.#recordError.bind(this);
    const safe = await markers.afterLoad(names, this.#tokens, valid, life, timeout, onFailure);
    this.#runs.unstored.delete(starter.stored.key);
    if (safe === 'refused') {
      return { ...lost, reason: 'unavailable' };
    }
    const reason = safe === undefined ? this.#whyUnsafe() : undefined;
    const outdated = { ...lost, answersBefore: this.phase.sequence, reason };
    if (safe === undefined && valid !== undefined) {
      this.#runs.recordUnstored(starter.stored.key, names);
      return outdated;
    }
    const tokens = safe ?? new Map(names.map((name) => [name, this.#tokens.get(name) ?? VOID]));
    const writing = this.#write(wrap(value, spans, tokens), life);
    const confirming = markers.confirm(tokens, life, timeout, writing, onFailure);
    if (safe === undefined) {
      await confirming.catch(this.#hideOrThrow.bind(this));
      return outdated;
    }
    return (await confirming)
      ? { ...lost, isStored: await writing, answersBefore: sequence }
      : { ...lost, reason: 'invalidated' };
  }

  /** Returns why the tokens from before the loader may not do for its value. */
  #whyUnsafe(): SkipReason {
    const lacking = this.storing.markers.filter(
      (name) => (this.#tokens.get(name) ?? VOID) === VOID,
    );
    if (lacking.length === 0) {
      return 'invalidated';
    }
    const { markers } = this.starter.loading.storing;
    return lacking.some((name) => markers.includes(name)) ? 'unavailable' : 'added-tags';
  }

  #write({ bytes, flags }: Encoded, life: number): Promise<boolean> {
    const { backend } = this.#entries;
    const { lease, previous, starter } = this.claim;
    const { timeout } = this.#mostTolerant.reading;
    const entry = { key: starter.stored.key, bytes, flags };
    if (previous === undefined) {
      return backend.fill(lease!, entry, life, timeout);
    }
    const old = lease!.replaced ?? previous.held.found;
    const replace = () => backend.replace(old, entry, life, 'load', timeout, starter.reading.batch);
    return (
      backend.confirmLease?.(lease!, timeout)?.then((isOwn) => isOwn && replace()) ?? replace()
    );
  }

  #recordError(error: Error): void {
    this.#backendError ??= error;
  }

  /** Reports an error of storing if the callers get the value in spite of it, or else throws it. */
  #hideOrThrow(error: unknown): void {
    const isOfBackend = error instanceof CacheConnectionError;
    if (!isOfBackend && !this.#mostTolerant.loadsDespite(error)) {
      throw error;
    }
    this.starter.report(NOT_STORED, error, UNSTORED);
  }

  /** Counts a failure. A note lets waiting clients serve the stale value, and not fail in turn. */
  #fail(): { noting?: Promise<unknown> } {
    const { loading } = this.starter;
    const { previous } = this.claim;
    this.#countError();
    if (this.#backendError !== undefined) {
      this.starter.report(NOT_CLAIMED, this.#backendError, UNSTORED);
    }
    const mayNote = this.#release !== undefined && !this.#entries.outage.skipsBackend(loading);
    const isNoted = mayNote && previous?.isValid === true && previous.held.ifError > 0;
    return isNoted ? { noting: this.#note(FAILURE_NOTE, 1) } : {};
  }

  /** Leaves a note for waiting clients, if the backend takes it. */
  #note(kind: NoteKind, byte: number): Promise<unknown> {
    const { scope, stored, round } = this.starter;
    const { stem, timeout, maxTtl } = scope.settings;
    const note = { ...refreshKey(stem, kind, stored), bytes: Uint8Array.of(byte), flags: 0 };
    const how = { ttl: Math.min(NOTE_MS, maxTtl), timeout, signal: undefined };
    const put = async () => this.#entries.backend.put(note, how);
    return (round?.inTurn(put) ?? put()).catch(() => undefined);
  }
}
