/**
 * Borrows connections from the application's pool: at most four at a time, so that a locked table
 * or a slow server never takes all of them. Other calls wait in their order.
 */

import { unref } from '../../../base/clock.js';
import { onAbort, reasonOf } from '../../../base/waiting.js';

/** The part of a `Pool` of `pg` that the engine uses. */
export interface PostgresPool {
  /** The number of idle connections, by which a pool differs from a client. */
  readonly idleCount: number;
  /** Resolves with a connection. */
  connect(): Promise<object>;
  /** Adds a listener for the errors of idle connections. */
  on(event: 'error', listener: () => void): unknown;
}

/** The result of a statement. Statements return only text, which no type parser changes. */
export interface Result {
  readonly rows: readonly (readonly string[])[];
  readonly rowCount: number | null;
}

/** Sends a statement on a borrowed connection. Without values, it may be several statements. */
export type Query = (text: string, values?: readonly unknown[]) => Promise<Result>;

/** A connection of the pool. */
interface Client {
  query(query: { text: string; values: readonly unknown[]; rowMode: 'array' }): Promise<Result>;
  /** With `true`, the pool closes the connection. */
  release(isBroken: boolean): void;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
}

const CONNECTIONS_MAX = 4;
/** A connection is dropped if it has not answered this long after its call was given up. */
const UNRESPONSIVE_MS = 1500;

/** The classes of SQLSTATE after which the connection, or the outcome of a statement, is in doubt. */
const NOT_ROLLED_BACK = /^(?:08|57P|58|XX|40003)/;

const guardedPools = /* @__PURE__ */ new WeakSet<PostgresPool>();

const ignore = (): void => undefined;

/** Whether the server has undone a statement and said so. The connection can be used again. */
export function isRolledBack(error: unknown): boolean {
  const { severity, code } = Object(error) as { severity?: unknown; code?: unknown };
  return typeof severity === 'string' && !NOT_ROLLED_BACK.test(String(code));
}

/** The connections of one driver. */
export class Connections {
  readonly #pool: PostgresPool;
  readonly #onLoss: () => void;
  /** The functions that let waiting calls go on. */
  readonly #waiting = new Set<() => void>();
  #used = 0;

  /** `onLoss` is called when a connection breaks or is dropped during a statement. */
  constructor(pool: PostgresPool, onLoss: () => void) {
    this.#pool = pool;
    this.#onLoss = onLoss;
    // Without a listener, a restart of the server would end the process. It stays after `close`,
    // because the connections that the cache has opened stay in the pool.
    if (!guardedPools.has(pool)) {
      guardedPools.add(pool);
      pool.on('error', ignore);
    }
  }

  /** Calls `work` with a connection, unless the signal aborts first. */
  async use<T>(signal: AbortSignal, work: (query: Query) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    if (this.#used < CONNECTIONS_MAX) {
      this.#used++;
    } else {
      await this.#waitForTurn(signal);
    }
    try {
      return await this.#borrow(signal, work);
    } finally {
      this.#passTurn();
    }
  }

  #waitForTurn(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const proceed = (): void => {
        stopListening();
        resolve();
      };
      const stopListening = onAbort(signal, () => {
        this.#waiting.delete(proceed);
        reject(reasonOf(signal));
      });
      this.#waiting.add(proceed);
    });
  }

  #passTurn(): void {
    const [proceed] = this.#waiting;
    if (proceed === undefined) {
      this.#used--;
    } else {
      this.#waiting.delete(proceed);
      proceed();
    }
  }

  async #borrow<T>(signal: AbortSignal, work: (query: Query) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const connecting = this.#pool.connect() as Promise<Client>;
    const patience = startPatience(signal);
    let client: Client;
    try {
      client = await Promise.race([connecting, patience.ended]);
    } catch (error) {
      patience.stop();
      connecting.then(releaseUnused, ignore);
      throw error;
    }
    let isBroken = false;
    const query: Query = async (text, values = []) => {
      signal.throwIfAborted();
      try {
        const answer = client.query({ text, values, rowMode: 'array' });
        return await Promise.race([answer, patience.ended]);
      } catch (error) {
        if (!isRolledBack(error)) {
          isBroken = true;
          this.#onLoss();
        }
        throw error;
      }
    };
    // The pool does not listen while a connection is borrowed. The statement gets the error.
    client.on('error', ignore);
    try {
      return await work(query);
    } finally {
      patience.stop();
      client.release(isBroken);
      client.off('error', ignore);
    }
  }
}

function releaseUnused(client: Client): void {
  client.release(false);
}

/** Returns a Promise that rejects a while after the signal has aborted, unless it is stopped. */
function startPatience(signal: AbortSignal): { ended: Promise<never>; stop(): void } {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let stopListening: () => void;
  const ended = new Promise<never>((_, reject) => {
    stopListening = onAbort(signal, () => {
      timer = setTimeout(reject, UNRESPONSIVE_MS, reasonOf(signal));
      unref(timer);
    });
  });
  const stop = (): void => {
    stopListening();
    clearTimeout(timer);
  };
  return { ended, stop };
}
