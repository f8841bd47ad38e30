/**
 * Allows one request for a key at a time: with a Promise in this context, and with a Web Lock
 * between tabs, in browsers that have them.
 */

import { endFlight } from '../../base/single-flight.js';
import { abortable, within } from '../../base/waiting.js';
import type { StoredHead } from '../rules/rules.js';

/** Longest time to wait for another's request, because some bodies never end. */
const WAIT_MS = 10_000;

/** After this time a request counts as lost: workerd ends those of a client that has left. */
const LOST_MS = 30_000;

/** The progress of a response that is being stored. */
export interface Progress {
  /** Whether the whole body has arrived and only has to be written. */
  isLanding: boolean;
}

/** The permission to ask the network for a key. */
export interface Turn extends Progress {
  /** Whether there was another request meanwhile, so that the response may be in the cache. */
  readonly hasWaited: boolean;
  /** Called when other requests start to wait for the body. */
  onAwaited: () => void;
  /** Announces the head that is being stored, so that requests that cannot use it stop waiting. */
  tell(head: StoredHead): void;
  /** Ends the turn. Further calls have no effect. */
  leave(): void;
}

/** How long a request waits, and for which responses. */
export interface Patience {
  readonly signal: AbortSignal;
  readonly ms: number;
  /** Whether the response that is being stored could answer the request. */
  mayUse(head: StoredHead): boolean;
}

interface InFlight {
  readonly landed: Promise<void>;
  readonly told: Promise<StoredHead>;
  readonly progress: Progress;
  /** Whether it has ended by an abort. In workerd no request may read the signal of another. */
  isAborted: boolean;
  readonly begunAt: number;
  join(): void;
}

/** A response that is being stored. */
type Landing = Pick<InFlight, 'landed' | 'progress'>;

/** The part of the Web Locks that is used here. */
interface Locks {
  request(
    name: string,
    options: { ifAvailable?: boolean; signal?: AbortSignal },
    work: (lock: unknown) => Promise<void> | undefined,
  ): Promise<void>;
}

/** The requests in progress of one cache. */
export class Collapsing {
  readonly #name: string;
  readonly #flights = new Map<string, InFlight>();
  readonly #aside = new Map<string, Landing>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Whether a request for `key` is in progress. */
  has(key: string): boolean {
    return this.#flight(key) !== undefined;
  }

  /**
   * Returns when the response for `key`, or a part of it, is stored; `undefined` if none is on its
   * way.
   */
  landing(key: string): Landing | undefined {
    return this.#flight(key) ?? this.#aside.get(key);
  }

  /** Registers `work` that stores a part of `key`. Requests for the whole do not wait for it. */
  note(key: string, work: Promise<unknown>, progress: Progress): void {
    const landed = work.then(nothing, nothing).then(() => {
      endFlight(this.#aside, key, own);
    });
    const own = { landed, progress };
    this.#aside.set(key, own);
  }

  /**
   * Resolves with a turn. If there is a request for `key`, waits until its response is stored or
   * its head is of no use, or until `patience` ends. The result then blocks nobody, so that no
   * queue forms for a key that cannot be stored.
   */
  async enter(key: string, patience?: Patience): Promise<Turn> {
    const ms = Math.min(WAIT_MS, patience?.ms ?? WAIT_MS);
    const flight = this.#flight(key);
    if (flight !== undefined) {
      const use = flight.told.then((head) => {
        if (patience?.mayUse(head) !== true) {
          return undefined;
        }
        flight.join();
        return flight.landed;
      });
      const waiting = within(ms, Promise.race([flight.landed, use]));
      await (patience === undefined ? waiting : abortable(waiting, patience.signal));
      if (flight.isAborted) {
        // The other request was aborted: one of the waiting requests replaces it, and the others
        // wait for that one.
        return Object.assign(await this.enter(key, patience), { hasWaited: true });
      }
      return { ...LANDED };
    }
    let land = nothing;
    let tell: Turn['tell'] = nothing;
    const told = new Promise<StoredHead>((resolve) => (tell = resolve));
    const landed = new Promise<void>((resolve) => (land = resolve));
    const turn = {
      ...LANDED,
      hasWaited: false,
      tell,
      leave: (): void => {
        own.isAborted = patience?.signal.aborted === true;
        endFlight(this.#flights, key, own);
        land();
      },
    };
    const join = (): void => {
      turn.onAwaited();
    };
    const own = {
      landed,
      told,
      join,
      progress: turn,
      isAborted: false,
      begunAt: performance.now(),
    };
    this.#flights.set(key, own);
    turn.hasWaited = await this.#lock(key, landed, ms);
    return turn;
  }

  #flight(key: string): InFlight | undefined {
    const flight = this.#flights.get(key);
    return flight && performance.now() - flight.begunAt < LOST_MS ? flight : undefined;
  }

  /** Resolves when this tab has the lock of the key, with whether another tab had it before. */
  async #lock(key: string, landed: Promise<void>, ms: number): Promise<boolean> {
    const locks = (globalThis as { navigator?: { locks?: Locks } }).navigator?.locks;
    // Node has locks from version 24 on, but no other tabs.
    if (locks === undefined || typeof BroadcastChannel === 'undefined' || isNode()) {
      return false;
    }
    const name = `tidecache/${this.#name}/${key}`;
    // Resolves with whether another tab has the lock. Where storage is forbidden, locks are, too.
    const isTaken = (options: { ifAvailable?: boolean; signal?: AbortSignal }): Promise<boolean> =>
      new Promise((resolve) => {
        const work = (lock: unknown): Promise<void> | undefined => {
          resolve(lock === null);
          return lock === null ? undefined : landed;
        };
        locks.request(name, options, work).catch(() => {
          resolve(false);
        });
      });
    if (!(await isTaken({ ifAvailable: true }))) {
      return false;
    }
    await isTaken({ signal: AbortSignal.timeout(ms) });
    return true;
  }
}

function isNode(): boolean {
  return (
    (globalThis as { process?: { versions?: { node?: string } } }).process?.versions?.node !==
    undefined
  );
}

const nothing = (): void => undefined;

/** The result for a request that has waited. It blocks nobody. */
export const LANDED: Turn = {
  hasWaited: true,
  isLanding: false,
  onAwaited: nothing,
  tell: nothing,
  leave: nothing,
};
