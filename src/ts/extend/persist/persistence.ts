/** Persists the entries of a cache. */

import { unref } from '../../base/clock.js';
import type { ChangeKind, Extension, ExtensionHost, Path } from '../../base/extension.js';
import { DELAY_MAX_MS, within } from '../../base/waiting.js';
import { isForeign } from '../../base/format.js';
import { putEntries, takeEntries } from './entries.js';
import { onLeaving } from './page-exit.js';
import { textOf } from '../../base/path-text.js';
import { joinParts, type Parts } from './parts.js';
import { noteRemoval } from './removals.js';
import { writeSnapshot } from './snapshot.js';

/** The pause between writes is at least this many times the duration of the last encoding. */
const REST = 20;
/** After each failed write the pause doubles, up to this many times. */
const DOUBLINGS_MAX = 6;

/**
 * The extension for the option `persist`.
 *
 * The first use waits until the entries are loaded. A change sets a timer, after which the whole
 * cache is written. Writes never overlap; a change during a write causes another one. If encoding
 * takes `t`, the next write comes at least `REST * t` later, so that writing takes only a small
 * part of the time. After a failure the cache emits `error` and continues without persistence.
 */
export class Persistence implements Extension {
  readonly #store: Parts;
  readonly #delayMs: number;
  readonly #loadTimeoutMs: number;
  #host: ExtensionHost | undefined;
  /** Whether the store may be overwritten; `undefined` until that is known. */
  #mayWrite: boolean | undefined;
  /** Settles when a store that was too slow has loaded, or after a second timeout. */
  #answered: Promise<void> | undefined;
  #isDirty = false;
  #isClosed = false;
  #encodingMs = 0;
  /** Keys whose values were missing from the last snapshot because they cannot be encoded. */
  #skipped = new Set<string>();
  /** Removals of entries that the snapshots of other tabs may still contain. */
  readonly #removals = new Map<string, number>();
  #failures = 0;
  /** Whether {@link leave} started the write that is in progress or has failed last. */
  #hasLeft = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #writing: Promise<void> | undefined;
  #stopHearing: () => void = () => undefined;

  constructor(store: Parts, delayMs: number, loadTimeoutMs: number) {
    this.#store = store;
    this.#delayMs = delayMs;
    this.#loadTimeoutMs = loadTimeoutMs;
  }

  async start(host: ExtensionHost): Promise<void> {
    const refuse = (cause: unknown): void => {
      host.report(`${this.#store.path ?? 'persisted data'} cannot be loaded`, cause);
    };
    const loaded = this.#load(host, refuse);
    const limit = Math.min(this.#loadTimeoutMs, DELAY_MAX_MS);
    await within(limit, loaded, () => {
      refuse(new Error(`the store has not answered for ${this.#loadTimeoutMs} ms`));
      this.#answered = within(limit, loaded, () => {
        this.#allow();
      });
    });
    this.#host = host;
    const removeTap = host.tap((kind, path) => {
      this.#change(host, kind, path);
    });
    const stay = onLeaving(this);
    this.#stopHearing = () => {
      removeTap();
      stay();
    };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopHearing();
    clearTimeout(this.#timer);
    // Now, because the entries are removed after this.
    const last = this.#isDirty && this.#mayWrite !== false ? this.#encode() : undefined;
    await this.#writing;
    await (last && this.#answered);
    if (last && this.#mayWrite) {
      await this.#write(last);
    }
    this.#host = undefined;
  }

  /**
   * Writes at once, unless such a write has failed before. A Node process that would end calls this
   * again after each attempt, so a store that fails would keep it alive.
   */
  leave(): void {
    if (!this.#hasLeft) {
      this.#flush(true);
    }
  }

  async #load(host: ExtensionHost, refuse: (cause: unknown) => void): Promise<void> {
    try {
      const entries = joinParts(await this.#store.read(), refuse);
      if (this.#answered) {
        // The entries were not loaded, so the next write must not delete them.
        this.#store.leave?.();
      } else {
        putEntries(host, entries);
      }
    } catch (cause) {
      refuse(cause);
      if (isForeign(cause)) {
        this.#mayWrite = false;
      }
    }
    this.#allow();
  }

  /** Allows writes, unless the store must not be overwritten, and writes earlier changes. */
  #allow(): void {
    this.#mayWrite ??= true;
    if (!this.#isClosed) {
      this.#flush(false);
    }
  }

  /** Writes if there are changes and no write is in progress. */
  #flush(isLeaving: boolean): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (!this.#isDirty || !this.#mayWrite || this.#writing !== undefined) {
      return;
    }
    const snapshot = this.#encode();
    if (snapshot === undefined) {
      return;
    }
    this.#hasLeft = isLeaving;
    this.#writing = this.#write(snapshot).then(() => {
      this.#writing = undefined;
      if (this.#isDirty && !this.#isClosed) {
        this.#arm();
      }
    });
  }

  #change(host: ExtensionHost, kind: ChangeKind, path: Path): void {
    const { elsewhere: heard } = host;
    if (heard?.kind === 'set' && kind === 'clear') {
      // Only this cache was cleared: persisted entries stay for others.
      this.#store.leave?.();
      return;
    }
    // After a `set` in another tab the persisted entry there is newer than the one removed here.
    if (kind !== 'set' && heard?.kind !== 'set') {
      const now = host.now() - host.offset();
      const text = kind === 'tag' ? path[0]! : textOf(path);
      noteRemoval(this.#removals, kind, text, Math.min(now, heard?.at ?? now));
    }
    this.#isDirty = true;
    if (heard !== undefined && kind === 'delete' && host.mark(path) === undefined) {
      // The key was not held, so no write is needed for this alone.
      return;
    }
    if (this.#timer === undefined && this.#writing === undefined) {
      this.#arm();
    }
  }

  #arm(): void {
    const wait = Math.max(this.#delayMs, REST * this.#encodingMs) * 2 ** this.#failures;
    const timer = setTimeout(
      () => {
        this.#flush(false);
      },
      Math.min(wait, DELAY_MAX_MS),
    );
    unref(timer);
    this.#timer = timer;
  }

  #encode(): Uint8Array | undefined {
    const began = Date.now();
    this.#isDirty = false;
    const host = this.#host!;
    const before = this.#skipped;
    this.#skipped = new Set();
    try {
      return writeSnapshot(takeEntries(host), (path, cause) => {
        const text = textOf(path);
        this.#skipped.add(text);
        if (!before.has(text)) {
          host.report('the value is not persisted', cause, path);
        }
      });
    } catch (cause) {
      // There is not enough memory. The next change causes another attempt.
      host.report('the cache cannot be persisted', cause);
      return undefined;
    } finally {
      this.#encodingMs = Math.max(0, Date.now() - began);
    }
  }

  async #write(snapshot: Uint8Array): Promise<void> {
    try {
      await this.#store.write(snapshot, this.#removals);
      this.#failures = 0;
      this.#hasLeft = false;
    } catch (cause) {
      this.#isDirty = true;
      // Another process may have written a newer format since the last time.
      if (isForeign(cause)) {
        this.#mayWrite = false;
      }
      this.#failures = Math.min(this.#failures + 1, DOUBLINGS_MAX);
      this.#host?.report('the cache cannot be persisted', cause);
    }
  }
}
