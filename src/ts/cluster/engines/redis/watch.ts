/**
 * Reports changes below a prefix, from all servers that take writes.
 *
 * Each server reports over a connection of its own. While one of them is missing, any key may have
 * changed, and that is reported until all are connected. A connection that does not answer a `PING`
 * is closed.
 */

import { unref } from '../../../base/clock.js';
import type { RedisLink, RedisMaster } from './link.js';

/** How often the list of servers is checked. */
const LOOK_MS = 250;
/** How often a `PING` is sent, and how long the reply may take. */
const PING_MS = 15_000;
const PONG_MS = 5_000;

/** The subscriptions of one cache. */
export class RedisWatch {
  readonly #link: RedisLink;
  readonly #prefix: string;
  readonly #onChange: ChangeListener;
  readonly #subscriptions = new Map<string, ChangeSubscription>();
  #timers: ReturnType<typeof setInterval>[] = [];
  #isLooking = false;
  #isDeaf = false;
  #isOver = false;

  constructor(link: RedisLink, prefix: string, onChange: ChangeListener) {
    this.#link = link;
    this.#prefix = prefix;
    this.#onChange = onChange;
  }

  /** Resolves when all servers report changes. */
  async begin(): Promise<void> {
    try {
      await this.#look();
    } catch (error) {
      this.end();
      throw error;
    }
    this.#every(LOOK_MS, () => {
      this.#lookAgain();
    });
    this.#every(PING_MS, () => {
      this.#ping();
    });
  }

  /** Closes the connections. */
  end(): void {
    this.#isOver = true;
    this.#timers.forEach(clearInterval);
    for (const subscription of this.#subscriptions.values()) {
      subscription.close();
    }
    this.#subscriptions.clear();
  }

  #every(ms: number, act: () => void): void {
    const timer = setInterval(act, ms);
    unref(timer);
    this.#timers.push(timer);
  }

  #ping(): void {
    for (const [id, subscription] of this.#subscriptions) {
      const late = setTimeout(() => {
        if (this.#subscriptions.get(id) === subscription) {
          this.#subscriptions.delete(id);
          this.#onChange(undefined);
        }
        subscription.close();
      }, PONG_MS);
      unref(late);
      // A connection that is lost calls back by itself.
      subscription.ping().then(
        () => {
          clearTimeout(late);
        },
        () => undefined,
      );
    }
  }

  #lookAgain(): void {
    if (this.#isDeaf) {
      this.#onChange(undefined);
    }
    if (!this.#isLooking) {
      this.#isLooking = true;
      this.#look()
        .catch(() => {
          this.#onChange(undefined);
        })
        .finally(() => {
          this.#isLooking = false;
          this.#isDeaf = false;
        });
    }
  }

  async #look(): Promise<void> {
    const masters = await this.#link.masters();
    const ids = new Set(masters.map(({ id }) => id));
    for (const [id, subscription] of this.#subscriptions) {
      if (!ids.has(id)) {
        subscription.close();
        this.#subscriptions.delete(id);
      }
    }
    for (const master of masters) {
      const { id } = master;
      if (!this.#subscriptions.has(id)) {
        this.#onChange(undefined);
        this.#isDeaf = true;
        let isLost = false;
        const subscription = await listen(master, this.#prefix, this.#onChange, () => {
          isLost = true;
          this.#subscriptions.delete(id);
          this.#onChange(undefined);
        });
        if (this.#isOver) {
          subscription.close();
          return;
        }
        this.#isDeaf = false;
        if (!isLost) {
          this.#subscriptions.set(id, subscription);
        }
        // Changes from before the subscription were not reported.
        this.#onChange(undefined);
      }
    }
  }
}

/** A connection on which a server reports changes. */
export interface ChangeSubscription {
  /** Resolves when the server has answered. */
  ping(): Promise<unknown>;
  /** Closes it, without a call of `end`. */
  close(): void;
}

/** Takes names of keys that have changed. */
export type ChangeListener = (keys: readonly Uint8Array[] | undefined) => void;

/**
 * Opens a connection on which a master tells of changes below `prefix`: names of keys, or
 * `undefined` for all. `end` is called once, when the connection is lost.
 */
export async function listen(
  master: RedisMaster,
  prefix: string,
  onChange: ChangeListener,
  end: () => void,
): Promise<ChangeSubscription> {
  let isOver = false;
  const close = (): void => {
    isOver = true;
    subscriber.close();
  };
  const subscriber = master.duplicate(() => {
    if (!isOver) {
      close();
      end();
    }
  });
  try {
    await subscriber.connect();
    const id = String(await subscriber.call(['CLIENT', 'ID']));
    await subscriber.call(['CLIENT', 'TRACKING', 'ON', 'REDIRECT', id, 'BCAST', 'PREFIX', prefix]);
    await subscriber.subscribe((message) => {
      onChange(Array.isArray(message) ? (message as Uint8Array[]) : undefined);
    });
  } catch (error) {
    close();
    throw error;
  }
  // A subscribed client of iovalkey refuses the name in capitals.
  return { ping: () => subscriber.call(['ping']), close };
}
