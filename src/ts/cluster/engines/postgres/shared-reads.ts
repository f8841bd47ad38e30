/**
 * Lets reads that wait for a connection share one statement. With a statement each, steady reads
 * would leave no connection for writes, and an invalidated cache would never fill again.
 *
 * A read joins only while the statement waits for its turn. So the statement is sent after all its
 * reads began, and sees every earlier write. And a connection that hangs holds up no later read.
 *
 * A statement returns all values of its first caller, and at most {@link SHARED_BYTES} of further
 * values. Otherwise a burst of large values could take longer than the timeout to bring its first
 * answer, and the server would count as unresponsive. A caller whose values were left out reads
 * them alone, so there are never more statements than callers.
 */

import { onAbort } from '../../../base/waiting.js';
import type { Row } from '../custom/rows.js';

/** Stands for a row whose value did not fit into the answer of a shared statement. */
export const LEFT_OUT = '-';
/** The room for the values of those who have joined. The smallest values get it first. */
export const SHARED_BYTES = 128 * 1024;

/** What a shared statement returns for a key. */
export type SharedRow = Row | typeof LEFT_OUT;

/** The two statements that read keys. */
export interface Selects {
  alone(keys: readonly string[], signal: AbortSignal): Promise<Row[]>;
  /**
   * `keys` has those of the first caller now, and may grow until `onTurn` is called. That happens
   * before it asks the pool for a connection.
   */
  shared(keys: readonly string[], signal: AbortSignal, onTurn: () => void): Promise<SharedRow[]>;
}

interface SharedRead {
  /** Grows until the statement has its turn. */
  readonly keys: string[];
  /** Aborts when the last caller has left. */
  readonly controller: AbortController;
  readonly rows: Promise<SharedRow[]>;
  callers: number;
}

/** Few enough that a statement that fails takes few reads with it. */
const KEYS_MAX = 16;

/** The reads of one driver that have to wait. */
export class SharedReads {
  readonly #selects: Selects;
  /** The statement that reads may still join. */
  #open: SharedRead | undefined;

  constructor(selects: Selects) {
    this.#selects = selects;
  }

  /** Resolves with the rows of different keys. Call it only while all connections are in use. */
  async read(keys: readonly string[], signal: AbortSignal): Promise<Row[]> {
    signal.throwIfAborted();
    if (keys.length >= KEYS_MAX) {
      return this.#selects.alone(keys, signal);
    }
    const rows = await this.#readShared(keys, signal);
    const leftOut = keys.filter((_, at) => rows[at] === LEFT_OUT);
    const large = leftOut.length > 0 ? await this.#selects.alone(leftOut, signal) : [];
    return rows.map((row) => (row === LEFT_OUT ? large.shift() : row));
  }

  async #readShared(keys: readonly string[], signal: AbortSignal): Promise<SharedRow[]> {
    const shared = this.#join(keys) ?? this.#begin(keys);
    shared.callers++;
    const stopListening = onAbort(signal, () => {
      shared.callers--;
      if (shared.callers === 0) {
        this.#close(shared.keys);
        shared.controller.abort(signal.reason);
      }
    });
    try {
      const rows = await shared.rows;
      return keys.map((key) => rows[shared.keys.indexOf(key)]);
    } finally {
      stopListening();
    }
  }

  /** Adds keys to the open statement and returns it, if it has room for them. */
  #join(keys: readonly string[]): SharedRead | undefined {
    const open = this.#open;
    if (open === undefined) {
      return undefined;
    }
    const added = keys.filter((key) => !open.keys.includes(key));
    if (open.keys.length + added.length > KEYS_MAX) {
      return undefined;
    }
    open.keys.push(...added);
    return open;
  }

  #begin(firstKeys: readonly string[]): SharedRead {
    const keys = [...firstKeys];
    const controller = new AbortController();
    const rows = this.#selects.shared(keys, controller.signal, () => {
      this.#close(keys);
    });
    this.#open = { keys, controller, rows, callers: 0 };
    return this.#open;
  }

  /** Lets no further read join the statement of these keys. */
  #close(keys: readonly string[]): void {
    if (this.#open?.keys === keys) {
      this.#open = undefined;
    }
  }
}
