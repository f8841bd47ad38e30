/** The extension for the option `channel`, and the versions that order its changes. */

import {
  pathOf,
  textOf,
  type ChangeKind,
  type Extension,
  type ExtensionHost,
  type RemoteChange,
  type SavedEntry,
} from '../../../base/extension.js';
import { DELAY_MAX_MS, within } from '../../../base/waiting.js';
import { isRemoved, noteRemoval, type Removals } from '../persist/removals.js';
import { readSnapshot, writeSnapshot } from '../persist/snapshot.js';
import { readMessage, writeMessage, type Change, type Message, type State } from './messages.js';

/** Carries messages between caches. Messages may be reordered or lost. */
export interface CacheChannel {
  /** Sends a message to all other caches. It may also come back to the sender. */
  post(message: Uint8Array): void;
  /** Calls `listener` with each message from other caches. Returns a function to unsubscribe. */
  onMessage(listener: (message: Uint8Array) => void): () => void;
}

/** The maximum number of changes in one message. */
const CHANGES_MAX = 1_000;
/** Longest snapshot for a new cache, in bytes. */
const STATE_BYTES_MAX = 16 << 20;

/** The value of `elsewhere` for changes to this cache alone, so `persist` records no removals. */
const SET: RemoteChange = { kind: 'set', at: 0 };

type Scope = Partial<Pick<typeof globalThis, 'addEventListener' | 'removeEventListener'>>;

/**
 * One cache on a channel.
 *
 * Each change is sent to the others, which remove their entry of the key. They do so even for a
 * `set`, because copying all values to all tabs would cost more than it saves. Received changes are
 * not sent on, so there are no loops. A change that is older than the last known one of its key is
 * ignored. If the order is unknown, the entry is removed, which costs only a miss.
 */
export class Member implements Extension {
  readonly #open: () => CacheChannel;
  readonly #warmMs: number;
  readonly #self = Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
  /** Changes that were not sent yet, by key, prefix or tag. */
  readonly #unsent = new Map<string, Change>();
  /** Recent removals. They are sent to new caches, which may have loaded the removed entries. */
  readonly #removals = new Map<string, number>();
  #host!: ExtensionHost;
  #versions!: Versions;
  #channel: CacheChannel | undefined;
  #stopListening: (() => void) | undefined;
  #isClosed = false;
  /** The version of the last `clear` or tag invalidation, here or in another cache. */
  #clearedAt = 0;
  /** Called with the state that was requested from another cache. */
  #onState: ((message?: State) => void) | undefined;
  #offeredBy: number | undefined;

  /** `warmMs` is how long to wait for the state of another cache; 0: do not request it. */
  constructor(open: () => CacheChannel, warmMs: number) {
    this.#open = open;
    this.#warmMs = warmMs;
  }

  async start(host: ExtensionHost): Promise<void> {
    this.#host = host;
    this.#versions = new Versions(() => host.now());
    try {
      this.#channel = this.#open();
      this.#listen(this.#channel);
    } catch (cause) {
      host.report('the channel cannot be opened', cause);
      return;
    }
    if (this.#warmMs > 0) {
      await this.#warm();
    } else if (host.entries().length > 0) {
      // The persisted entries may include some that others have removed.
      this.#post({ type: 'hello', from: this.#self });
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopListening?.();
    this.#onState?.();
    this.#channel = undefined;
  }

  #listen(channel: CacheChannel): void {
    // A weak reference, so that an unused cache can be collected without `close`.
    const self = new WeakRef(this);
    const end = channel.onMessage((bytes) => {
      const member = self.deref();
      if (member === undefined) {
        end();
      } else {
        member.#receive(readMessage(bytes));
      }
    });
    const removeTap = this.#host.tap((kind, path, isLoaded) => {
      // A load does not change the source data, so the copies in other caches stay valid.
      if (!isLoaded) {
        this.#note(kind, kind === 'tag' ? path[0]! : textOf(path));
      }
    });
    // A page in the back-forward cache receives no messages, so it returns with an empty cache.
    const onPageShow = (event: Event): void => {
      const member = self.deref();
      if (member !== undefined && (event as Partial<PageTransitionEvent>).persisted === true) {
        member.#apply(SET, () => {
          member.#host.drop('clear', ['']);
        });
      }
    };
    const scope = globalThis as Scope;
    scope.addEventListener?.('pageshow', onPageShow);
    this.#stopListening = () => {
      removeTap();
      scope.removeEventListener?.('pageshow', onPageShow);
      this.#send();
      end();
    };
  }

  #note(kind: ChangeKind, text: string): void {
    if (this.#host.elsewhere !== undefined) {
      return;
    }
    const version = this.#versions.next();
    this.#remember(kind, text, version);
    if (this.#unsent.size === 0) {
      // All changes of a turn are sent in one message.
      queueMicrotask(() => {
        this.#send();
      });
    }
    const isOfKey = kind === 'set' || kind === 'delete';
    this.#unsent.set((isOfKey ? 'key' : kind) + text, { kind, version, text });
  }

  #remember(kind: ChangeKind, text: string, version: number): void {
    if (kind !== 'set') {
      noteRemoval(this.#removals, kind, text, momentOf(version));
    }
    if (kind === 'clear' || kind === 'tag') {
      // These changes may affect any entry of a snapshot, so all older entries are rejected.
      this.#clearedAt = Math.max(this.#clearedAt, version);
    } else {
      this.#versions.remember(text, version);
    }
  }

  #send(): void {
    const changes = [...this.#unsent.values()];
    this.#unsent.clear();
    for (let at = 0; at < changes.length; at += CHANGES_MAX) {
      const part = changes.slice(at, at + CHANGES_MAX);
      this.#post({ type: 'changes', from: this.#self, changes: part });
    }
  }

  #post(message: Message): void {
    try {
      this.#channel?.post(writeMessage(message));
    } catch (cause) {
      this.#host.report('changes cannot be sent', cause);
    }
  }

  #receive(message: Message | undefined): void {
    if (message === undefined || message.from === this.#self || this.#isClosed) {
      return;
    }
    const { from } = message;
    if (message.type === 'changes') {
      for (const change of message.changes) {
        this.#receiveChange(change);
      }
    } else if (message.type === 'hello') {
      if (this.#removals.size > 0) {
        this.#post({ type: 'past', from: this.#self, removals: this.#removals });
      }
      // A cache offers its entries only if it has some and is not waiting for a state itself.
      if (this.#onState === undefined && this.#host.entries().length > 0) {
        this.#post({ type: 'offer', from: this.#self, to: from });
      }
    } else if (message.type === 'past') {
      this.#receiveRemovals(message.removals);
    } else if (message.to !== this.#self) {
      // The message is addressed to another cache.
    } else if (message.type === 'fetch') {
      this.#sendState(from);
    } else if (message.type === 'state') {
      if (from === this.#offeredBy) {
        this.#onState?.(message);
      }
    } else if (this.#onState !== undefined && this.#offeredBy === undefined) {
      // The first `offer`.
      this.#offeredBy = from;
      this.#post({ type: 'fetch', from: this.#self, to: from });
    }
  }

  #receiveChange({ kind, version, text }: Change): void {
    const isPlausible = this.#versions.observe(version);
    const isOfKey = kind === 'set' || kind === 'delete';
    if (isOfKey && version < this.#versions.of(text)) {
      return;
    }
    this.#apply({ kind, at: momentOf(version) }, () => {
      this.#host.drop(kind, kind === 'tag' ? [text] : pathOf(text));
    });
    // A version from a wrong clock must not make later changes look old.
    if (isPlausible) {
      this.#remember(kind, text, version);
    }
  }

  #receiveRemovals(removals: Removals): void {
    for (const entry of this.#host.entries()) {
      if (isRemoved(entry, removals)) {
        this.#apply({ kind: 'delete', at: entry.createdAt }, () => {
          this.#host.drop('delete', entry.path);
        });
      }
    }
  }

  /** Waits for the entries of another cache. On failure this cache starts empty. */
  async #warm(): Promise<void> {
    const state = new Promise<State | undefined>((resolve) => (this.#onState = resolve));
    this.#post({ type: 'hello', from: this.#self });
    const message = await within(Math.min(this.#warmMs, DELAY_MAX_MS), state);
    this.#onState = undefined;
    if (message === undefined || this.#isClosed) {
      return;
    }
    try {
      const entries = readSnapshot(message.snapshot);
      const versions = new Map<SavedEntry, number>();
      entries.forEach((entry, at) => {
        const version = message.versions[at] ?? 0;
        // Entries that were changed meanwhile are not accepted.
        if (version >= this.#clearedAt && version >= this.#versions.of(textOf(entry.path))) {
          versions.set(entry, version);
        }
      });
      this.#apply(SET, () => this.#host.load([...versions.keys()]));
      for (const [{ path }, version] of versions) {
        if (this.#versions.observe(version)) {
          this.#versions.remember(textOf(path), version);
        }
      }
    } catch (cause) {
      this.#host.report('the entries of another cache cannot be read', cause);
    }
  }

  #sendState(to: number): void {
    // Changes that were not sent yet come first.
    this.#send();
    // Values that cannot be encoded are left out.
    const skip = (): undefined => undefined;
    let entries = this.#host.entries();
    let snapshot = writeSnapshot(entries, skip);
    while (snapshot.length > STATE_BYTES_MAX) {
      // Keeps the half that would be evicted last.
      entries = entries.slice(Math.ceil(entries.length / 2));
      snapshot = writeSnapshot(entries, skip);
    }
    const kept = readSnapshot(snapshot);
    const versions = kept.map(({ path }) => this.#versions.of(textOf(path)));
    this.#post({ type: 'state', from: this.#self, to, snapshot, versions });
  }

  #apply(change: RemoteChange, work: () => unknown): void {
    this.#host.elsewhere = change;
    try {
      work();
    } finally {
      this.#host.elsewhere = undefined;
    }
  }
}

/** Versions per millisecond. */
const PER_MS = 1024;
/** A version that is further ahead comes from a wrong clock or an attacker, and is not adopted. */
const AHEAD_MAX = 60_000 * PER_MS;
/** The maximum number of keys whose versions are remembered. */
const KEYS_MAX = 10_000;

/** Returns the time of a version in milliseconds since the epoch. */
function momentOf(version: number): number {
  return version / PER_MS;
}

/**
 * The hybrid logical clock of one cache, and the last versions of its recently changed keys.
 * Versions need no tie-breaker: equal versions of two tabs remove the key in both.
 *
 * A new version is higher than all that this cache has created or received, and not behind the wall
 * clock [1]. Keys that are not remembered have version 0. Then an old change that arrives late may
 * remove a newer value, which costs a miss, but never returns an old value.
 *
 * [1] Kulkarni et al., "Logical Physical Clocks and Consistent Snapshots in Globally Distributed
 * Databases", OPODIS 2014
 */
class Versions {
  readonly #now: () => number;
  readonly #byKey = new Map<string, number>();
  #last = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Returns the version for a change in this cache. */
  next(): number {
    this.#last = Math.max(this.#last + 1, this.#wall());
    return this.#last;
  }

  /** Updates the clock with a received version. Returns whether the version is plausible. */
  observe(version: number): boolean {
    if (version > Math.max(this.#last, this.#wall()) + AHEAD_MAX) {
      return false;
    }
    this.#last = Math.max(this.#last, version);
    return true;
  }

  /** Returns the version of the last change of `key`, 0 if it is unknown. */
  of(key: string): number {
    return this.#byKey.get(key) ?? 0;
  }

  /** Remembers the last change of `key`. */
  remember(key: string, version: number): void {
    this.#byKey.delete(key);
    this.#byKey.set(key, version);
    if (this.#byKey.size > KEYS_MAX) {
      const [oldest] = this.#byKey.keys();
      this.#byKey.delete(oldest!);
    }
  }

  #wall(): number {
    return Math.min(Math.max(0, Math.floor(this.#now())) * PER_MS, 2 ** 52);
  }
}
