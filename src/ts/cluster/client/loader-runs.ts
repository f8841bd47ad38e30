/** The running loaders of one client, from the lease to the stored value. */

import { CacheLoadError } from '../../base/errors.js';
import { WeakMembers } from '../../base/platform.js';
import { endFlight, Flight, lateLoad } from '../../base/single-flight.js';
import type { Key } from '../../base/types.js';
import { checkAborted, within } from '../../base/waiting.js';
import { READ_ONE } from '../../wasm/numbers/client.js';
import { ANY_TAG, NOTE_MS } from '../../wasm/numbers/envelope.js';
import { CacheConnectionError } from '../links/errors.js';
import type { Loader, LoaderContext } from '../links/types.js';
import type { EncodedEntry, FoundEntry, Lease } from './backend.js';
import { isUnavailable } from './breaker.js';
import {
  readLoaderOptions,
  readReading,
  ttlOfLoaded,
  type Loading,
  type Storing,
} from './call-options.js';
import { openPool } from './client-source.js';
import type { Checked, Entries, Target } from './entries.js';
import { NO_TOKENS, wrap, type Tokens } from './envelope.js';
import { VOID } from './markers.js';
import type { Round } from './round.js';
import { refreshKey, type Settings } from './settings.js';

/** What a call asks to load. */
export interface LoadRequest<V> extends Target<V> {
  readonly loader: Loader<V>;
  readonly loading: Loading<V>;
  /** The round of `getOrSetMany` that the key belongs to. */
  readonly round: Round<V> | undefined;
  /** Whether no envelope is involved. Then `timeout` limits only the loader. */
  readonly isPlain: boolean;
}

/** The right to load a key. */
export interface Claim<V> {
  /** Without a lease the backend is unavailable, and the value is not stored there. */
  readonly lease: Lease | undefined;
  /** The stale, due or invalidated entry that the value replaces. */
  readonly over?: Checked<V>;
  /** The run that uses it. */
  run?: LoaderRun<V> | undefined;
}

/** The runs of one client, at most one for each key that calls can join. */
export class LoaderRuns<V> {
  readonly entries: Entries<V>;
  /** Counts calls and starts of loaders, to tell which came first. */
  steps = 0;
  /** Whether a loader has added tags. From then on, {@link ANY_TAG} is read before each. */
  hasAddedTags = false;
  readonly #joinable: Map<Key, LoaderRun<V>> | undefined;
  readonly #all: Set<LoaderRun<V>> | WeakMembers<LoaderRun<V>> = new Set();

  constructor(entries: Entries<V>, { isolatesRequests }: Settings<V>) {
    this.entries = entries;
    if (openPool !== undefined && isolatesRequests) {
      // The loader of a cancelled request never ends.
      this.#all = new WeakMembers();
    } else {
      this.#joinable = new Map();
    }
  }

  /** Returns the run of a key in the backend. */
  find(key: Key): LoaderRun<V> | undefined {
    return this.#joinable?.get(key);
  }

  /** Adds a run in place of an earlier one of its key. */
  add(key: Key, run: LoaderRun<V>): void {
    this.find(key)?.detach();
    this.#joinable?.set(key, run);
    this.#all.add(run);
  }

  /** Keeps calls from joining a run, and forgets it if it has ended. */
  remove(key: Key, run: LoaderRun<V>, hasEnded: boolean): void {
    if (this.#joinable !== undefined) {
      endFlight(this.#joinable, key, run);
    }
    if (hasEnded) {
      this.#all.delete(run);
    }
  }

  /** Detaches the runs with one of these markers, or all. */
  detachAll(markers?: ReadonlySet<string>): void {
    for (const run of this.#joinable?.values() ?? []) {
      if (markers === undefined || run.storing.markers.some((name) => markers.has(name))) {
        run.detach();
      }
    }
  }

  /** Rejects all callers, and aborts the signals of all loaders. */
  close(reason: unknown): void {
    for (const run of [...this.#all]) {
      run.abort(reason);
    }
  }
}

/** One run of a loader. Its value is stored before any caller gets it. */
export class LoaderRun<V> extends Flight<V> {
  readonly request: LoadRequest<V>;
  readonly claim: Claim<V>;
  /** Resolves when the tokens are read that the loader waits for. */
  readonly prepared: Promise<void> | undefined;
  /** For how long calls may join, and until when by `performance.now()`. */
  readonly joinMs: number;
  readonly joinUntil: number;
  /** The step at which the loader was called. */
  step = Infinity;
  storing: Storing<V>;
  isAborted = false;
  readonly #runs: LoaderRuns<V>;
  readonly #entries: Entries<V>;
  /** The tokens from before the loader. */
  #tokens: Tokens = NO_TOKENS;
  /** Whether a tag that {@link isCurrent} did not know may have been invalidated meanwhile. */
  #isDoubtful = false;
  /** The step at which the check of the tags that the loader has added began. */
  #checkStep = Infinity;
  #isDetached = false;
  #hasFailed = false;
  #release: (() => void) | undefined;
  /** The write of the failure note, which the release of the lease follows. */
  #noting: Promise<unknown> | undefined;

  constructor(
    runs: LoaderRuns<V>,
    request: LoadRequest<V>,
    claim: Claim<V>,
    joinMs: number,
    background: boolean,
  ) {
    super();
    this.#runs = runs;
    this.#entries = runs.entries;
    this.request = request;
    this.claim = claim;
    this.storing = request.loading.storing;
    this.joinMs = joinMs;
    this.joinUntil = joinMs === Infinity ? joinMs : performance.now() + joinMs;
    runs.add(request.stored.key, this);
    this.#keepLease();
    this.prepared = this.#readTokens();
    const end = (): void => {
      this.#leave(true);
    };
    let fail!: (reason: unknown) => void;
    const aborted = new Promise<never>((_, reject) => (fail = reject));
    this.onEnd = (reason) => {
      this.isAborted = true;
      this.#isDetached ||= !request.isPlain;
      if (reason instanceof CacheLoadError) {
        this.#fail();
      }
      end();
      fail(reason);
    };
    this.result = Promise.race([this.#load(background), aborted]);
    this.result.then(end, end);
  }

  /** Lets the run answer the callers that it has, and nothing more: its value may be outdated. */
  detach(): void {
    this.#isDetached = true;
    this.#leave(false);
  }

  /** Resolves with whether no client has changed the key or one of its tags since the lease. */
  async isCurrent(): Promise<boolean> {
    const { backend, markers } = this.#entries;
    const { lease, over } = this.claim;
    const { scope, stored, loading } = this.request;
    const reading = readReading(scope.settings);
    const named = loading.storing.markers.map((name) => [name, this.#tokenOf(name)] as const);
    const answers = await Promise.all([
      over === undefined
        ? backend.isCurrent(lease!, reading.timeout)
        : this.#entries.read(stored, reading).then((now) => isSameVersion(now, over.held.found)),
      markers.areCurrent(new Map(named.filter(([, token]) => token !== VOID)), reading),
    ]);
    return answers.every(Boolean);
  }

  /** Whether the value may answer a call that began at this step, and has joined. */
  mayAnswer(step: number): boolean {
    return step < (this.#isDoubtful ? this.step : this.#checkStep);
  }

  #tokenOf(name: string): bigint {
    return this.#tokens.get(name) ?? VOID;
  }

  #keepLease(): void {
    const { backend } = this.#entries;
    const { lease } = this.claim;
    const { round } = this.request;
    if (lease !== undefined) {
      const mayLapse = round !== undefined && round.leasesLeft-- <= 0;
      const endKeeping = mayLapse ? undefined : backend.keep(lease);
      this.#release = () => {
        endKeeping?.();
        backend.release(lease, mayLapse);
      };
    }
  }

  #leave(hasEnded: boolean): void {
    const release = this.#release;
    this.#release = undefined;
    this.#runs.remove(this.request.stored.key, this, hasEnded);
    if (this.#noting === undefined) {
      release?.();
    } else {
      void this.#noting.then(release);
    }
  }

  /** Reads the tokens of the call's tags, and of those that the key's last loader has added. */
  #readTokens(): Promise<void> | undefined {
    const { scope, loading } = this.request;
    const { lifetime, markers } = this.storing;
    const names = [...markers, ...(this.claim.over?.held.tokens.keys() ?? [])];
    if (this.claim.lease === undefined || (names.length === 0 && !this.#runs.hasAddedTags)) {
      return undefined;
    }
    const { ttl, tail } = this.#entries.spansOf(lifetime.ttl, lifetime);
    const read = (some: string[]) =>
      this.#entries.markers.tokens(some, ttl + tail, scope.settings.timeout);
    const anyTag = this.#runs.hasAddedTags ? read([ANY_TAG]).catch(() => NO_TOKENS) : NO_TOKENS;
    return Promise.all([read([...new Set(names)]), anyTag]).then(
      (all) => {
        this.#tokens = new Map(all.flatMap((tokens) => [...tokens]));
      },
      (error: unknown) => {
        if (!loading.loadsWhenUnavailable || !isUnavailable(error)) {
          throw error;
        }
      },
    );
  }

  async #load(background: boolean): Promise<V> {
    const { scope, key, loader, loading, round, isPlain } = this.request;
    const { over } = this.claim;
    let isSkipped = false;
    // The loader starts in a later microtask, when the calls that share the claim have joined.
    await this.prepared;
    await round?.ready;
    checkAborted(this.signal);
    const context: LoaderContext<V> = {
      key,
      signal: this.signal,
      stale: over?.isValid === true ? this.#entries.entryOf(key, over.held) : undefined,
      background,
      setOptions: (options) => {
        this.storing = readLoaderOptions(scope.settings, this.storing, options);
      },
      skip: () => {
        isSkipped = true;
      },
    };
    if (round?.isFirst('loads') !== false) {
      scope.count('loads');
    }
    this.step = ++this.#runs.steps;
    const begun = performance.now();
    const { timeout, given } = loading.rules;
    let value: V;
    try {
      value = await within(isPlain ? timeout : Infinity, (async () => loader(context))(), () => {
        const late = lateLoad(key, timeout);
        this.abort(late);
        throw late;
      });
    } catch (error) {
      this.#fail();
      await this.#noting;
      throw error;
    }
    // `undefined` is a miss, which is passed on and not stored.
    const isWanted = value !== undefined && !isSkipped && (given.shouldCache?.(value) ?? true);
    const ttl =
      isWanted && scope.settings.enabled
        ? ttlOfLoaded(scope.settings, this.storing, value)
        : undefined;
    this.#isDoubtful = this.storing.markers.length > loading.storing.markers.length;
    if (ttl !== undefined && (await this.#store(value, this.#entries.jittered(ttl)))) {
      scope.emit('set', { key });
      if (context.stale !== undefined) {
        scope.emit('refresh', { key, durationMs: performance.now() - begun });
      }
    } else if (ttl !== undefined) {
      scope.count('unstored');
    }
    return value;
  }

  /** Counts a failure. A note lets waiting clients serve the stale value, and not fail in turn. */
  #fail(): void {
    const { scope, stored, round } = this.request;
    const { over } = this.claim;
    if (this.#hasFailed) {
      return;
    }
    this.#hasFailed = true;
    if (round?.isFirst('loadErrors') !== false) {
      scope.count('loadErrors');
    }
    if (over?.isValid === true && over.held.ifError > 0 && this.#release !== undefined) {
      const { stem, timeout, maxTtl } = scope.settings;
      const note = { ...refreshKey(stem, 'f', stored), bytes: Uint8Array.of(1), flags: 0 };
      const how = { ttl: Math.min(NOTE_MS, maxTtl), timeout, signal: undefined };
      const put = async () => this.#entries.backend.put(note, how);
      this.#noting = (round?.inTurn(put) ?? put()).catch(() => undefined);
    }
  }

  /** Resolves with whether the value was stored. The callers get it in either case. */
  async #store(value: V, ttl: number): Promise<boolean> {
    const { key, stored, loading, round } = this.request;
    const { hasEnvelope, markers } = this.storing;
    try {
      const entry = {
        ...stored,
        ...this.#entries.encode(key, value, hasEnvelope ? markers : undefined),
      };
      if (this.#isDetached) {
        return false;
      }
      if (this.claim.lease === undefined) {
        this.#isDoubtful = false;
        if (loading.reading.consistency === READ_ONE) {
          this.#entries.near?.keepUnstored(stored.key, value, markers, ttl);
        }
        return false;
      }
      const write = () => (hasEnvelope ? this.#writeEnvelope(entry, ttl) : this.#write(entry, ttl));
      return await (round?.inTurn(write) ?? write());
    } catch (error) {
      if (error instanceof CacheConnectionError) {
        return false;
      }
      throw error;
    }
  }

  /**
   * Writes nothing if a token has changed since before the loader. Tags that the loader has added
   * are safe if {@link ANY_TAG} is unchanged. Otherwise their tokens are void: the entry is a miss,
   * and tells the next load which markers to read first.
   */
  async #writeEnvelope(entry: EncodedEntry, ttl: number): Promise<boolean> {
    const { markers } = this.#entries;
    const { markers: names, lifetime } = this.storing;
    const reading = readReading(this.request.scope.settings);
    const spans = this.#entries.spansOf(ttl, lifetime);
    this.#checkStep = this.#isDoubtful ? ++this.#runs.steps : Infinity;
    const tokens = await markers.tokens(names, ttl + spans.tail, reading.timeout);
    const added = names.filter((name) => !this.#tokens.has(name));
    this.#runs.hasAddedTags ||= this.#isDoubtful;
    for (const [name, token] of tokens) {
      if (token === VOID || token !== (this.#tokens.get(name) ?? token)) {
        this.#isDoubtful ||= token !== VOID && this.#tokenOf(name) === VOID;
        return false;
      }
    }
    const anyTag = new Map([[ANY_TAG, this.#tokenOf(ANY_TAG)]]);
    this.#isDoubtful = added.length > 0 && !(await markers.areCurrent(anyTag, reading));
    for (const name of this.#isDoubtful ? added : []) {
      tokens.set(name, VOID);
    }
    const wrapped = { ...entry, ...wrap(entry, spans, tokens) };
    return (await this.#write(wrapped, ttl + spans.tail)) && !this.#isDoubtful;
  }

  #write(entry: EncodedEntry, life: number): Promise<boolean> {
    const { backend } = this.#entries;
    const { lease, over } = this.claim;
    const { timeout } = this.request.scope.settings;
    return over === undefined
      ? backend.fill(lease!, entry, life, timeout)
      : backend.replace(over.held.found, entry, life, 'load', timeout);
  }
}

/** Whether two reads have found the same write, or both nothing. */
export function isSameVersion(one: FoundEntry | undefined, other: FoundEntry | undefined): boolean {
  return one?.version.join() === other?.version.join();
}
