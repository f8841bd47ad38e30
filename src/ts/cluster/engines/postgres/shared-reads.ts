/**
 * Lets reads that wait for a connection share one statement. With a statement each, steady reads
 * would leave no connection for writes, and an invalidated cache would never fill again.
 *
 * A read joins only while the statement waits for its turn. So the statement is sent after all its
 * reads began, and sees every earlier write. And a connection that hangs holds up no later read.
 */

import { onAbort } from '../../../base/waiting.js';
import type { Row } from '../custom/rows.js';

/** Reads keys with one statement. It calls `onTurn` before it asks the pool for a connection. */
export type Select = (
  keys: readonly string[],
  signal: AbortSignal,
  onTurn?: () => void,
) => Promise<Row[]>;

interface SharedRead {
  /** Grows until the statement has its turn. */
  readonly keys: string[];
  /** Aborts when the last caller has left. */
  readonly controller: AbortController;
  readonly rows: Promise<Row[]>;
  callers: number;
}

/** Few enough that a small value seldom waits for many large ones. */
const KEYS_MAX = 16;

/** The reads of one driver that have to wait. */
export class SharedReads {
  readonly #select: Select;
  /** The statement that reads may still join. */
  #open: SharedRead | undefined;

  constructor(select: Select) {
    this.#select = select;
  }

  /** Resolves with the rows of different keys. Call it only while all connections are in use. */
  async read(keys: readonly string[], signal: AbortSignal): Promise<Row[]> {
    signal.throwIfAborted();
    if (keys.length >= KEYS_MAX) {
      return this.#select(keys, signal);
    }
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
    const rows = this.#select(keys, controller.signal, () => {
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
