/** A simulated database behind a pool of connections. */

/** How many queries run at the same time. The others wait in a queue. */
export const CONNECTIONS = 5;
/** How long a query waits for a connection, as in the pool of docs/caching/timeouts.md. */
export const CONNECTION_WAIT_SECONDS = 5;

/** The result of a query. */
export interface Row {
  readonly key: string;
  /** When the database answered, according to `Date.now`. */
  readonly readAt: number;
}

/** The current latency and availability of a database. */
export interface Health {
  /** How long a query holds its connection. */
  readonly queryMs: number;
  /** Whether a query fails at the end of that time. */
  readonly isDown: boolean;
}

/** The database of one lane. */
export class Database {
  /** How many queries it has been sent. */
  queries = 0;
  readonly #health: () => Health;
  /** The callbacks that start the waiting queries, oldest first. */
  readonly #queue = new Set<() => void>();
  #running = 0;

  constructor(health: () => Health) {
    this.#health = health;
  }

  /** How many queries are running or waiting. */
  get pending(): number {
    return this.#running + this.#queue.size;
  }

  /** Reads a row. Rejects if no connection becomes free in time, or if the database is down. */
  async query(key: string): Promise<Row> {
    this.queries++;
    await this.#connect();
    await new Promise((resolve) => setTimeout(resolve, this.#health().queryMs));
    this.#release();
    if (this.#health().isDown) {
      throw new Error('the database is down');
    }
    return { key, readAt: Date.now() };
  }

  #connect(): Promise<void> {
    if (this.#running < CONNECTIONS) {
      this.#running++;
      return Promise.resolve();
    }
    return new Promise((start, reject) => {
      this.#queue.add(start);
      setTimeout(() => {
        if (this.#queue.delete(start)) {
          reject(new Error('no connection is free'));
        }
      }, CONNECTION_WAIT_SECONDS * 1000);
    });
  }

  /** Hands a connection to the oldest waiting query, or frees it. */
  #release(): void {
    const [start] = this.#queue;
    if (start === undefined) {
      this.#running--;
      return;
    }
    this.#queue.delete(start);
    start();
  }
}
