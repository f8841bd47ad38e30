/**
 * The holds that writes of `invalidating` in other caches have in this one (`base/writes.ts`). The
 * cache's own writes are listed too, so that it can tell a new cache all holds on the channel.
 *
 * The notices of a running write only add names and time, so their order does not matter. Its last
 * notice is final. If that is lost, or the writer has died, the hold ends by its timer.
 */

import { setIdleTimer } from '../../../base/clock.js';
import { pathOf, textOf } from '../../../base/extension.js';
import type { ExtensionHost, HoldNotice, RemoteHold } from '../../../base/extension.js';
import { RecentMap } from '../../../base/recent-map.js';

/** How many ended writes are remembered. A notice that is later than that only causes misses. */
const ENDED_MAX = 1_000;

/** The sum of the notices of one write. */
interface OpenHold {
  readonly from: number;
  /** `undefined` for a write of this cache, which has its own hold. */
  readonly hold: RemoteHold | undefined;
  /** The texts of its paths. */
  readonly keys: Set<string>;
  readonly tags: Set<string>;
  /** The last notice, whose `ms` count from `notedAt`. */
  readonly notice: HoldNotice;
  readonly notedAt: number;
  /** Its end in answers. It omits the delay of an answer, which would add up from tab to tab. */
  readonly listedUntil: number;
  readonly stopTimer: () => void;
}

/** The holds that one cache knows of, by the ids of their caches and writes. */
export class RemoteHolds {
  readonly #host: ExtensionHost;
  readonly #self: number;
  readonly #listen: () => (() => void) | undefined;
  readonly #open = new Map<string, OpenHold>();
  readonly #ended = new RecentMap<string, true>();
  #stopListening: (() => void) | undefined;

  /** `listen` is called when there is a hold, and its result when none is left. */
  constructor(host: ExtensionHost, self: number, listen: () => (() => void) | undefined) {
    this.#host = host;
    this.#self = self;
    this.#listen = listen;
  }

  /**
   * Applies a notice of the cache `from`. Returns whether its keys and tags are held now.
   * `askedAt` is the time of the `join`, if the notice is an answer.
   */
  note(from: number, received: HoldNotice, askedAt?: number): boolean {
    const name = `${from} ${received.id}`;
    if (this.#ended.get(name) === true) {
      return false;
    }
    if (!received.isWriting) {
      this.#ended.set(name, true, ENDED_MAX);
    }
    if (received.ms === 0) {
      this.#end(name);
      return false;
    }
    this.#stopListening ??= this.#listen();
    const before = this.#open.get(name);
    before?.stopTimer();
    // The answer to a `join` may be older than the last renewal.
    const leastMs = before !== undefined && received.isWriting ? this.#msLeft(before) : 0;
    const notice = { ...received, ms: Math.max(received.ms, leastMs) };
    const { hold, keys, tags } = before ?? {
      hold: from === this.#self ? undefined : this.#host.openHold(),
      keys: new Set<string>(),
      tags: new Set<string>(),
    };
    notice.paths.forEach((path) => keys.add(textOf(path)));
    notice.tags.forEach((tag) => tags.add(tag));
    const stopTimer = setIdleTimer(this.#end.bind(this, name), notice.ms);
    const notedAt = this.#host.now();
    const listedUntil = Math.max(before?.listedUntil ?? 0, (askedAt ?? notedAt) + received.ms);
    this.#open.set(name, { from, hold, keys, tags, notice, notedAt, listedUntil, stopTimer });
    hold?.extend(notice);
    return true;
  }

  /** Returns the cache of each hold, and a notice with all its names and the time it has left. */
  list(): [from: number, notice: HoldNotice][] {
    return [...this.#open.values()].flatMap((open) => {
      const ms = Math.min(this.#msLeft(open), Math.floor(open.listedUntil - this.#host.now()));
      const notice = {
        ...open.notice,
        paths: [...open.keys].map(pathOf),
        tags: [...open.tags],
        ms,
      };
      return ms > 0 ? [[open.from, notice]] : [];
    });
  }

  /** Stops all timers, and stops listening. */
  close(): void {
    for (const { stopTimer } of this.#open.values()) {
      stopTimer();
    }
    this.#open.clear();
    this.#stopListening?.();
    this.#stopListening = undefined;
  }

  /** A clock that is set back adds no time. */
  #msLeft({ notice, notedAt }: OpenHold): number {
    return Math.ceil(notice.ms - Math.max(0, this.#host.now() - notedAt));
  }

  #end(name: string): void {
    const open = this.#open.get(name);
    this.#open.delete(name);
    open?.stopTimer();
    if (this.#open.size === 0) {
      this.close();
    }
    open?.hold?.end();
  }
}
