/** A cache that exchanges changes with others. */

import {
  pathOf,
  textOf,
  type ChangeKind,
  type Extension,
  type ExtensionHost,
  type RemoteChange,
  type SavedEntry,
} from '../../../base/extension.js';
import { isRemoved, noteRemoval, type Removals } from '../persist/removals.js';
import { readSnapshot, writeSnapshot } from '../persist/snapshot.js';
import {
  readMessage,
  writeMessage,
  type Change,
  type Message,
  type OfferMessage,
  type StateMessage,
} from './messages.js';
import type { CacheChannel } from './types.js';
import { momentOf, Versions } from './versions.js';

/** Most changes in one message. */
const CHANGES_MAX = 1_000;
/** Longest snapshot for a new cache, in bytes. */
const STATE_BYTES_MAX = 16 << 20;

/** Set as `elsewhere` while only this cache changes, so that `persist` records no removals. */
const SET: RemoteChange = { kind: 'set', at: 0 };

type Scope = Partial<Pick<typeof globalThis, 'addEventListener' | 'removeEventListener'>>;

/**
 * The extension for the option `channel`.
 *
 * Each change is sent to the others, which remove the entry of the key. That is also so for a
 * `set`, because copying all values to all tabs would cost more than it saves. Received changes are
 * not sent on, so there are no loops. A change that is older than the last known one of its key is
 * ignored. In doubt an entry is removed, which costs only a miss.
 */
export class Member implements Extension {
  readonly #open: () => CacheChannel;
  readonly #warmMs: number;
  readonly #self = Math.floor(Math.random() * Number.MAX_SAFE_INTEGER);
  /** Changes that were not sent yet, by key, prefix or tag. */
  readonly #waiting = new Map<string, Change>();
  /** Recent removals, for caches that have loaded the removed entries meanwhile. */
  readonly #removals = new Map<string, number>();
  #host!: ExtensionHost;
  #versions!: Versions;
  #channel: CacheChannel | undefined;
  #stopHearing: () => void = () => undefined;
  #isClosed = false;
  /** The version of the last `clear` or tag invalidation, here or in another cache. */
  #clearedAt = 0;
  /** Called with the state that was requested from another cache. */
  #onState: ((message?: StateMessage) => void) | undefined;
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
    this.#stopHearing();
    this.#tell();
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
        member.#hear(readMessage(bytes));
      }
    });
    const removeTap = this.#host.tap((kind, path, isLoaded) => {
      // Loading a value does not mean that others have an old one.
      if (!isLoaded) {
        this.#note(kind, kind === 'tag' ? path[0]! : textOf(path));
      }
    });
    // A page in the browser's back-forward cache receives no messages.
    const returned = (event: Event): void => {
      const member = self.deref();
      if (member !== undefined && (event as Partial<PageTransitionEvent>).persisted === true) {
        member.#forgetAll();
      }
    };
    const scope = globalThis as Scope;
    scope.addEventListener?.('pageshow', returned);
    this.#stopHearing = () => {
      removeTap();
      scope.removeEventListener?.('pageshow', returned);
      this.#tell();
      end();
    };
  }

  #note(kind: ChangeKind, text: string): void {
    if (this.#host.elsewhere !== undefined) {
      return;
    }
    const version = this.#versions.next();
    this.#remember(kind, text, version);
    if (this.#waiting.size === 0) {
      // All changes of a turn are sent in one message.
      queueMicrotask(() => {
        this.#tell();
      });
    }
    const isOfKey = kind === 'set' || kind === 'delete';
    this.#waiting.set((isOfKey ? 'key' : kind) + text, { kind, version, text });
  }

  #remember(kind: ChangeKind, text: string, version: number): void {
    if (kind !== 'set') {
      noteRemoval(this.#removals, kind, text, momentOf(version));
    }
    if (kind === 'clear' || kind === 'tag') {
      // Whether these affect an entry of a snapshot is unknown, so older entries are not accepted.
      this.#clearedAt = Math.max(this.#clearedAt, version);
    } else {
      this.#versions.remember(text, version);
    }
  }

  #tell(): void {
    const changes = [...this.#waiting.values()];
    this.#waiting.clear();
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

  #hear(message: Message | undefined): void {
    if (message === undefined || message.from === this.#self || this.#isClosed) {
      return;
    }
    if (message.type === 'changes') {
      message.changes.forEach((change) => {
        this.#hearChange(change);
      });
    } else if (message.type === 'hello') {
      if (this.#removals.size > 0) {
        this.#post({ type: 'past', from: this.#self, removals: this.#removals });
      }
      // Caches that wait for a state, and empty ones, have nothing to offer.
      if (this.#onState === undefined && this.#host.entries().length > 0) {
        this.#post({ type: 'offer', from: this.#self, to: message.from });
      }
    } else if (message.type === 'past') {
      this.#hearOfPast(message.removals);
    } else if (message.to === this.#self) {
      this.#hearOfState(message);
    }
  }

  #hearChange({ kind, version, text }: Change): void {
    const isKnown = this.#versions.hear(version);
    const isOfKey = kind === 'set' || kind === 'delete';
    if (isOfKey && version < this.#versions.of(text)) {
      return;
    }
    this.#apply({ kind, at: momentOf(version) }, () => {
      this.#host.drop(kind, kind === 'tag' ? [text] : pathOf(text));
    });
    // A version of a wrong clock must not make later changes look old.
    if (isKnown) {
      this.#remember(kind, text, version);
    }
  }

  #hearOfPast(removals: Removals): void {
    for (const entry of this.#host.entries()) {
      if (isRemoved(entry, removals)) {
        this.#apply({ kind: 'delete', at: entry.createdAt }, () => {
          this.#host.drop('delete', entry.path);
        });
      }
    }
  }

  #hearOfState(message: OfferMessage | StateMessage): void {
    const { from } = message;
    if (message.type === 'state') {
      if (from === this.#offeredBy) {
        this.#onState?.(message);
      }
    } else if (message.type === 'fetch') {
      this.#giveState(from);
    } else if (this.#onState !== undefined && this.#offeredBy === undefined) {
      this.#offeredBy = from;
      this.#post({ type: 'fetch', from: this.#self, to: from });
    }
  }

  /**
   * Requests the entries of another cache and waits for them. After a failure the cache starts
   * empty.
   */
  async #warm(): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const message = await new Promise<StateMessage | undefined>((resolve) => {
      this.#onState = resolve;
      timer = setTimeout(resolve, this.#warmMs);
      this.#post({ type: 'hello', from: this.#self });
    });
    clearTimeout(timer);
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
        if (this.#versions.hear(version)) {
          this.#versions.remember(textOf(path), version);
        }
      }
    } catch (cause) {
      this.#host.report('the entries of another cache cannot be read', cause);
    }
  }

  #giveState(to: number): void {
    // Changes that were not sent yet come first.
    this.#tell();
    let entries = this.#host.entries();
    let snapshot = writeSnapshot(entries, pass);
    while (snapshot.length > STATE_BYTES_MAX) {
      // Keeps the half that would be evicted last.
      entries = entries.slice(Math.ceil(entries.length / 2));
      snapshot = writeSnapshot(entries, pass);
    }
    const kept = readSnapshot(snapshot);
    const versions = kept.map(({ path }) => this.#versions.of(textOf(path)));
    this.#post({ type: 'state', from: this.#self, to, snapshot, versions });
  }

  #forgetAll(): void {
    if (!this.#isClosed) {
      // Persisted entries are not removed.
      this.#apply(SET, () => {
        this.#host.drop('clear', ['']);
      });
    }
  }

  #apply(heard: RemoteChange, work: () => unknown): void {
    this.#host.elsewhere = heard;
    try {
      work();
    } finally {
      this.#host.elsewhere = undefined;
    }
  }
}

function pass(): undefined {
  // Values that cannot be encoded are left out.
}
