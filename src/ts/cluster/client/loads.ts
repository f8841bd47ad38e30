/**
 * `getOrSet` in a cluster. `base/load-rules.ts` decides what is served, as in a local cache.
 *
 * A call makes attempts until it has an answer. An attempt reads the entry, and then serves it,
 * joins this client's loader, takes the lease and starts one, or finds the lease taken. Unlike in a
 * local cache, other clients change the key unseen. So:
 *
 * 1. A call that began after a loader asks the backend whether that load is still current.
 * 2. A call that waits for another client serves its stale value when that leaves a failure note.
 * 3. After a failure the entry is read again before it is served: it may have been deleted.
 */

import { isUsable, needsRefresh, statusOf } from '../../base/load-rules.js';
import type { Loaded } from '../../base/load-types.js';
import { after, lateLoad } from '../../base/single-flight.js';
import type { Key } from '../../base/types.js';
import { abortable, checkAborted, pause, within } from '../../base/waiting.js';
import { READ_ONE, READ_QUORUM } from '../../wasm/numbers/client.js';
import type { BatchLoader, Loader } from '../links/types.js';
import type { EncodedKey, FoundEntry } from './backend.js';
import { isUnavailable } from './breaker.js';
import { readReading, type Loading } from './call-options.js';
import { SharedCalls } from './concurrency.js';
import { coalesce, type Checked, type Entries } from './entries.js';
import { unwrap, type Held } from './envelope.js';
import {
  isSameVersion,
  LoaderRun,
  type Claim,
  type LoaderRuns,
  type LoadRequest,
} from './loader-runs.js';
import type { Reading } from './options.js';
import { Round } from './round.js';
import type { Scope } from './scope.js';
import { refreshKey, type Settings } from './settings.js';

/** While another client loads, the pauses between attempts double from the first to the second. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [20, 250];

/** Why an attempt has no answer: another client has the lease, or something has just changed. */
type Retry = 'taken' | 'again';

/** The end of an attempt. An object, so that the attempt does not wait for the loader. */
type Attempt<V> = Retry | { readonly answer: Loaded<V> | Promise<Loaded<V> | undefined> };

/** One call for one key. */
class LoadCall<V> implements LoadRequest<V> {
  readonly scope: Scope<V>;
  readonly key: Key;
  readonly stored: EncodedKey;
  readonly loading: Loading<V>;
  readonly step: number;
  readonly begun: number;
  loader!: Loader<V>;
  round: Round<V> | undefined;
  isPlain: boolean;
  /** How it reads. Consistency `one` may serve an entry, but a load needs a quorum. */
  reading: Reading;
  /** The valid entry of the last attempt. */
  stale: Held | undefined;
  /** The failure note at the time when the lease was first found taken. */
  note: { readonly found: FoundEntry | undefined } | undefined;
  /** Extra time for its loader, if the one before has outlasted its timeout. */
  extraMs = 0;
  isCoalesced = false;
  #isCounted = false;

  constructor(scope: Scope<V>, key: Key, loading: Loading<V>, step: number) {
    const { timeout, softTimeout } = loading.rules;
    this.scope = scope;
    this.key = key;
    this.stored = scope.keyOf(key);
    this.loading = loading;
    this.step = step;
    this.begun = Math.min(timeout, softTimeout) === Infinity ? 0 : performance.now();
    this.isPlain = loading.isPlain;
    this.reading = loading.reading;
  }

  /** Returns what is left of one of its timeouts. */
  left(ms: number): number {
    return Math.max(0, this.begun + ms - performance.now());
  }

  /** Counts the call once, as a hit or without `state` as a miss. */
  count(state?: 'fresh' | 'stale'): void {
    if (!this.#isCounted) {
      this.#isCounted = true;
      this.scope.noteRead(this.key, state);
    }
  }
}

/** The loading calls of one client. */
export class Loads<V> {
  readonly #entries: Entries<V>;
  readonly #runs: LoaderRuns<V>;
  readonly #settings: Settings<V>;
  readonly #claims: SharedCalls<FoundEntry | Claim<V> | Retry>;
  readonly #checks = new SharedCalls<boolean>(true);
  readonly #pauses: SharedCalls<void>;

  constructor(entries: Entries<V>, runs: LoaderRuns<V>, settings: Settings<V>) {
    this.#entries = entries;
    this.#runs = runs;
    this.#settings = settings;
    this.#claims = new SharedCalls(entries.backend.sharesLeases || settings.isolatesRequests);
    this.#pauses = new SharedCalls(settings.isolatesRequests);
  }

  /** Resolves with the stored value, or with the result of one load that all clients share. */
  async one(scope: Scope<V>, key: Key, loader: Loader<V>, loading: Loading<V>): Promise<Loaded<V>> {
    const call = new LoadCall(scope, key, loading, ++this.#runs.steps);
    call.loader = loader;
    checkAborted(loading.rules.signal);
    for (let pauseMs = PAUSE_MS_MIN; ;) {
      const attempt = await this.#attempt(call);
      if (attempt === 'taken') {
        // The calls for a key share the pause, and so the reads of their next attempts.
        const shared = this.#pauses.join(call.stored.key, () => pause(pauseMs)).call;
        await within(this.#patience(call), shared.join(loading.rules.signal));
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
      } else if (attempt !== 'again') {
        const loaded = await attempt.answer;
        if (loaded !== undefined) {
          return loaded;
        }
      }
    }
  }

  /** The same for several keys, in rounds. If one key fails, the call aborts the others. */
  async many(
    scope: Scope<V>,
    keys: Key[],
    loader: BatchLoader<V>,
    given: Loading<V>,
  ): Promise<Map<Key, V | undefined>> {
    checkAborted(given.rules.signal);
    const stop = new AbortController();
    const { signal } = stop;
    const loading = {
      ...given,
      rules: { ...given.rules, signal },
      reading: { ...given.reading, signal },
    };
    const step = ++this.#runs.steps;
    const calls = new Map(keys.map((key) => [key, new LoadCall(scope, key, loading, step)]));
    this.#entries.backend.checkOpen();
    const values = new Map<Key, V | undefined>(keys.map((key) => [key, undefined]));
    const fail = (error: unknown): never => {
      stop.abort(error);
      throw error;
    };
    const run = async (left: Key[], pauseMs: number): Promise<void> => {
      const round = new Round(left, loader);
      const [taken, outdated] = [new Set<Key>(), new Set<Key>()];
      const repeat = async (some: Set<Key>): Promise<void> => {
        const rest = left.filter((key) => some.has(key));
        if (rest.length > 0) {
          await abortable(pause(Math.min(pauseMs, this.#patience(calls.get(rest[0]!)!))), signal);
          await run(rest, Math.min(2 * pauseMs, PAUSE_MS_MAX));
        }
      };
      const own = round.run(async (key, one) => {
        const call = Object.assign(calls.get(key)!, { loader: one, round });
        let attempt: Attempt<V> = 'again';
        while (attempt === 'again') {
          attempt = await round.inTurn(() => this.#attempt(call), signal).catch(fail);
        }
        if (attempt === 'taken') {
          taken.add(key);
          return undefined as V;
        }
        round.pass(key);
        const loaded = await attempt.answer;
        if (loaded === undefined) {
          outdated.add(key);
        }
        values.set(key, loaded?.value);
        return loaded?.value as V;
      });
      // Without keys a round is never ready.
      const decided = Promise.race([round.ready, own]);
      await Promise.all([own.then(() => repeat(outdated)), decided.then(() => repeat(taken))]);
    };
    await abortable(run([...calls.keys()], PAUSE_MS_MIN), given.rules.signal).catch(fail);
    return values;
  }

  async #attempt(call: LoadCall<V>): Promise<Attempt<V>> {
    const { scope, stored, loading, reading } = call;
    const { backend, breaker, order } = this.#entries;
    backend.checkOpen();
    const earlier = order.sent(stored.key);
    if (earlier !== undefined) {
      await abortable(earlier, reading.signal);
    }
    const copy =
      reading.consistency === READ_ONE ? this.#entries.copy(call, loading.rules) : undefined;
    const value = copy && (await copy);
    if (value !== undefined) {
      scope.count('nearHits');
      call.count('fresh');
      return { answer: { value, status: 'hit' } };
    }
    const probe = (): void => {
      void this.#watched(backend.get(stored, readReading(this.#settings)));
    };
    const run = this.#runs.find(stored.key);
    const isAlone = run !== undefined && run.claim.lease === undefined && !breaker.isAnswering;
    if (
      !this.#settings.enabled ||
      (loading.loadsWhenUnavailable && (breaker.isOpen(probe) || isAlone))
    ) {
      return this.#loadAlone(call);
    }
    try {
      // A missing key has nothing to serve, so the check of rule 1 is the one read.
      const isMissing = run?.claim.lease !== undefined && run.claim.over === undefined;
      return await (isMissing ? this.#join(call, run) : this.#read(call));
    } catch (error) {
      if (loading.loadsWhenUnavailable && isUnavailable(error)) {
        return this.#loadAlone(call);
      }
      throw error;
    }
  }

  /** Reads the entry, or takes the lease of a missing key. */
  async #read(call: LoadCall<V>): Promise<Attempt<V>> {
    const { key, stored, loading, reading, round } = call;
    const entries = this.#entries;
    const [waiting, trying] = [`wait ${stored.key}`, `try ${stored.key}`];
    // Others than plain calls must not join a lookup that may wait for another client.
    const mayWait = call.isPlain && round === undefined;
    const isBlocked = (): boolean => !mayWait && this.#claims.has(waiting);
    // A lookup of an earlier turn may have read before this call began.
    const isLate = (): boolean => this.#claims.isSent(waiting) || this.#claims.isSent(trying);
    const readsFirst = reading.consistency !== READ_QUORUM || isLate() || isBlocked();
    call.stale = undefined;
    if (readsFirst) {
      const entry = await this.#watched(
        entries.look(call, reading, loading.storing.markers, reading.consistency === READ_ONE),
      );
      if (entry !== undefined) {
        return this.#decide(call, entry);
      }
      const run = this.#runs.find(stored.key);
      if (run?.claim.lease !== undefined) {
        return this.#join(call, run);
      }
      if (isBlocked()) {
        return this.#whileTaken(call);
      }
    }
    const ahead = readsFirst
      ? undefined
      : entries.markers.readAhead(loading.storing.markers, reading);
    const [waits, wasLate] = [mayWait && !this.#claims.has(trying), readsFirst && isLate()];
    const found = await this.#claim(call, waits ? waiting : trying, async () => {
      const lookup = await entries.backend.load(stored, this.#settings.timeout, waits);
      return lookup === 'taken' || 'value' in lookup ? lookup : { lease: lookup };
    });
    if (typeof found === 'string') {
      return mayWait ? 'again' : this.#whileTaken(call);
    }
    if ('lease' in found) {
      // The extra microtask lets a round that asked first start the load.
      return this.#start(call, waits || round !== undefined ? found : await Promise.resolve(found));
    }
    return wasLate
      ? 'again'
      : this.#decide(
          call,
          await entries.check(unwrap(key, found, entries.backend), reading, ahead),
        );
  }

  /** Serves an entry if the rules allow that, and otherwise loads a value in its place. */
  #decide(call: LoadCall<V>, entry: Checked<V>): Attempt<V> | Promise<Attempt<V>> {
    const { held, isValid, copy } = entry;
    const { rules } = call.loading;
    // Without an envelope, the backend has decided that the entry is fresh.
    const now = Math.min(this.#entries.backend.now(), held.hasEnvelope ? Infinity : held.fresh - 1);
    const status = isValid ? statusOf(held, rules, now) : undefined;
    call.isPlain &&= !held.hasEnvelope;
    if (status === undefined) {
      call.stale = isValid ? held : undefined;
      return this.#replace(call, entry);
    }
    const served = { answer: { value: copy ?? this.#entries.decode(call.key, held), status } };
    call.count(status === 'hit' ? 'fresh' : 'stale');
    if (status === 'stale') {
      call.scope.count('staleHits');
    }
    if (!needsRefresh(held, rules, now)) {
      return served;
    }
    const starting = this.#refresh(call, entry);
    this.#inBackground(
      call,
      starting.then((started) => started?.rest),
    );
    // A round calls its loader when all its keys are decided.
    return call.round === undefined ? served : Promise.allSettled([starting]).then(() => served);
  }

  /** Starts a load in the background, unless some client is refreshing the entry. */
  async #refresh(call: LoadCall<V>, entry: Checked<V>): Promise<{ rest: Promise<V> } | undefined> {
    const running = this.#runs.find(call.stored.key);
    if (running?.claim.lease !== undefined) {
      const isForEntry = isSameVersion(running.claim.over?.held.found, entry.held.found);
      if (!this.#isOverdue(call, running) && (isForEntry || (await running.isCurrent()))) {
        return undefined;
      }
      running.detach();
    }
    const claim = await this.#claimOver(call, entry, true);
    const run = typeof claim === 'string' ? undefined : this.#runOf(call, claim, true);
    if (run?.request !== call) {
      return undefined;
    }
    const rest = this.#joinUntilTimeout(call, run);
    await Promise.race([run.prepared, rest]);
    return { rest };
  }

  /** Loads a value in place of an entry that may not be served at once. */
  async #replace(call: LoadCall<V>, entry: Checked<V>): Promise<Attempt<V>> {
    if (call.reading.consistency === READ_ONE) {
      call.reading = { ...call.reading, consistency: READ_QUORUM };
      return 'again';
    }
    if (call.note !== undefined && this.#canServe(call)) {
      const note = await this.#readNote(call);
      if (note !== undefined && !isSameVersion(note, call.note.found)) {
        return { answer: this.#serveStale(call) };
      }
    }
    const run = this.#runs.find(call.stored.key);
    if (run?.claim.lease !== undefined) {
      return this.#join(call, run);
    }
    const claim = await this.#claimOver(call, entry, false);
    if (claim === 'taken' && call.note === undefined && this.#canServe(call)) {
      call.note = { found: await this.#readNote(call) };
    }
    return claim === 'again'
      ? claim
      : claim === 'taken'
        ? this.#whileTaken(call)
        : this.#start(call, claim);
  }

  #readNote({ stored, reading }: LoadCall<V>): Promise<FoundEntry | undefined> {
    return this.#entries.read(refreshKey(this.#settings.stem, 'f', stored), reading);
  }

  /** Takes the lease of a refresh, under a key of its own: backends lease only missing keys. */
  #claimOver(call: LoadCall<V>, entry: Checked<V>, background: boolean): Promise<Claim<V> | Retry> {
    const { backend } = this.#entries;
    const { stem, timeout } = this.#settings;
    const take = async (): Promise<Claim<V> | Retry> => {
      const lease = await backend.load(refreshKey(stem, 'l', call.stored), timeout, false);
      if (lease === 'taken' || 'value' in lease) {
        return 'taken';
      }
      let claim: Claim<V> | undefined;
      try {
        // Another client may have refreshed the entry and released the lease meanwhile.
        const found = await backend.get(call.stored, readReading(this.#settings));
        if (isSameVersion(found, entry.held.found)) {
          claim = { lease, over: { ...entry, held: { ...entry.held, found: found! } } };
        }
        return claim ?? 'again';
      } finally {
        if (claim === undefined) {
          backend.release(lease);
        }
      }
    };
    const name = `${entry.held.found.version.join()} ${entry.isValid} ${call.stored.key}`;
    return this.#claim(call, name, take, background);
  }

  /** Shares `take` among calls. Releases a lease whose callers have all aborted meanwhile. */
  #claim<T extends FoundEntry | Claim<V> | Retry>(
    call: LoadCall<V>,
    name: string,
    take: () => Promise<T>,
    background = false,
  ): Promise<T> {
    const { call: shared, isFirst } = this.#claims.join(name, take);
    if (isFirst) {
      const releaseUnused = (found: FoundEntry | Claim<V> | Retry): void => {
        const isUnused = shared.waiting === 0 && typeof found === 'object' && 'lease' in found;
        if (isUnused && this.#runWithLease(call, found) === undefined) {
          this.#entries.backend.release(found.lease!);
        }
      };
      this.#watched(shared.result).then(releaseUnused, () => undefined);
    } else if (!background) {
      coalesce(call);
    }
    return shared.join(background ? undefined : call.reading.signal) as Promise<T>;
  }

  /** Returns the run of this client that has the same lease by now. */
  #runWithLease({ stored }: LoadCall<V>, { over }: Claim<V>): LoaderRun<V> | undefined {
    const run = this.#runs.find(stored.key);
    const isSame =
      run?.claim.lease !== undefined && isSameVersion(run.claim.over?.held.found, over?.held.found);
    return isSame ? run : undefined;
  }

  #runOf(call: LoadCall<V>, claim: Claim<V>, background: boolean): LoaderRun<V> {
    const joinMs = call.isPlain ? Infinity : call.loading.rules.timeout + call.extraMs;
    claim.run ??= claim.lease && this.#runWithLease(call, claim);
    return (claim.run ??= new LoaderRun(this.#runs, call, claim, joinMs, background));
  }

  async #start(call: LoadCall<V>, claim: Claim<V>): Promise<Attempt<V>> {
    const run = this.#runOf(call, claim, false);
    if (run.request !== call) {
      return this.#join(call, run);
    }
    const answer = this.#wait(call, run);
    if (call.round !== undefined) {
      // A round calls its loader when all its keys have their tokens.
      await Promise.allSettled([Promise.race([run.prepared, answer])]);
    }
    return { answer };
  }

  /** Joins a run, unless its value may be older than a change that ended before the call began. */
  async #join(call: LoadCall<V>, run: LoaderRun<V>): Promise<Attempt<V>> {
    const { signal } = call.reading;
    // The other callers may leave during the check.
    run.waiting++;
    try {
      const check = () =>
        this.#checks.join(`${run.step}`, () => this.#watched(run.isCurrent())).call.join(signal);
      const mayJoin =
        !run.isAborted && !this.#isOverdue(call, run) && (call.step < run.step || (await check()));
      if (!mayJoin) {
        run.detach();
        return 'again';
      }
      coalesce(call);
      return { answer: this.#wait(call, run) };
    } finally {
      if (--run.waiting === 0) {
        run.abort(signal?.reason);
      }
    }
  }

  /** Whether a run has outlasted its timeout. The next gets more time, so that one is stored. */
  #isOverdue(call: LoadCall<V>, run: LoaderRun<V>): boolean {
    const isOverdue = performance.now() >= run.joinUntil;
    call.extraMs = isOverdue ? run.joinMs : call.extraMs;
    return isOverdue;
  }

  /** Loads without the backend, or serves what was loaded earlier in this outage. */
  async #loadAlone(call: LoadCall<V>): Promise<Attempt<V>> {
    const { near } = this.#entries;
    const { key } = call.stored;
    if (call.loading.reading.consistency === READ_ONE && near?.unstored.has(key) === true) {
      const value = await near.get(key);
      if (value !== undefined) {
        call.scope.count('nearHits');
        call.count('fresh');
        return { answer: { value, status: 'hit' } };
      }
    }
    const run = this.#runs.find(key);
    if (run === undefined || this.#isOverdue(call, run)) {
      return this.#start(call, { lease: undefined });
    }
    coalesce(call);
    return { answer: this.#wait(call, run) };
  }

  /**
   * Resolves with the value of a run, or with the stale entry if that is slow or fails; with
   * `undefined` if the call has to start over.
   */
  async #wait(call: LoadCall<V>, run: LoaderRun<V>): Promise<Loaded<V> | undefined> {
    const { signal, softTimeout, timeout } = call.loading.rules;
    const softMs =
      softTimeout < timeout && this.#canServe(call) ? call.left(softTimeout) : Infinity;
    const status = call.stale === undefined ? 'miss' : 'refreshed';
    const loading = this.#joinUntilTimeout(call, run, signal).then((value): Loaded<V> => ({
      value,
      status,
    }));
    call.count();
    try {
      const loaded = await within(softMs, loading);
      if (loaded !== undefined) {
        return run.mayAnswer(call.step) ? loaded : undefined;
      }
    } catch (error) {
      checkAborted(signal);
      return this.#staleOrThrow(call, error);
    }
    this.#inBackground(call, this.#joinUntilTimeout(call, run));
    return this.#serveStale(call);
  }

  #joinUntilTimeout(call: LoadCall<V>, run: LoaderRun<V>, signal?: AbortSignal): Promise<V> {
    const { timeout } = call.loading.rules;
    const ms = call.isPlain && run.request.isPlain ? Infinity : call.left(timeout);
    return run.join(
      signal,
      after(ms, () => lateLoad(call.key, timeout)),
    );
  }

  /** Ends the waiting for another client if a timeout has passed. */
  #whileTaken(call: LoadCall<V>): Attempt<V> {
    const { softTimeout, timeout } = call.loading.rules;
    if (this.#patience(call) > 0) {
      return 'taken';
    }
    call.count();
    const isSoft = softTimeout < timeout && this.#canServe(call);
    return {
      answer: isSoft
        ? this.#serveStale(call)
        : this.#staleOrThrow(call, lateLoad(call.key, timeout)),
    };
  }

  /** Returns how much longer a call waits for another client. */
  #patience(call: LoadCall<V>): number {
    const { softTimeout, timeout } = call.loading.rules;
    return call.isPlain
      ? Infinity
      : call.left(Math.min(timeout, this.#canServe(call) ? softTimeout : Infinity));
  }

  #canServe({ stale, loading }: LoadCall<V>): boolean {
    return stale !== undefined && isUsable(stale, loading.rules, this.#entries.backend.now());
  }

  /** Resolves with the stale entry that may be served instead of `error`, or rejects with that. */
  async #staleOrThrow(call: LoadCall<V>, error: unknown): Promise<Loaded<V>> {
    if (this.#canServe(call)) {
      const look = () => this.#entries.look(call, call.reading, call.loading.storing.markers);
      try {
        const entry = await (call.round?.inTurn(look) ?? look());
        call.stale = entry?.isValid === true ? entry.held : undefined;
      } catch (failure) {
        // The entry was valid after the call began.
        if (!isUnavailable(failure)) {
          throw failure;
        }
      }
    }
    if (!this.#canServe(call)) {
      throw error;
    }
    call.scope.reportLoad(error, call.key);
    return this.#serveStale(call);
  }

  #serveStale(call: LoadCall<V>): Loaded<V> {
    call.count();
    call.scope.count('staleHits');
    return { value: this.#entries.decode(call.key, call.stale!), status: 'stale' };
  }

  /** Reports the error of a load that no caller waits for, and passes the load to `waitUntil`. */
  #inBackground({ scope, key }: LoadCall<V>, work: Promise<unknown>): void {
    const settled = work.catch((error: unknown) => {
      if (!this.#entries.backend.isClosed) {
        scope.reportLoad(error, key);
      }
    });
    this.#settings.waitUntil?.(settled);
  }

  /** Lets the breaker see the outcome of a call of the backend. */
  #watched<T>(call: Promise<T>): Promise<T> {
    this.#entries.breaker.watch(call, this.#settings.timeout);
    return call;
  }
}
