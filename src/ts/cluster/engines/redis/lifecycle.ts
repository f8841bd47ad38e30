/**
 * Tells a client that has stopped retrying from one that the application has closed.
 *
 * The libraries do not show the difference. ioredis ends with the same status and events in both
 * cases, and `destroy()` of node-redis emits nothing once the client has given up. So the methods
 * that open and close a client are wrapped, only to record that they were called. For a method that
 * was bound earlier, the links add what the events of a connected client show.
 */

/** The methods that close a client, in all libraries. */
const CLOSING = ['close', 'destroy', 'disconnect', 'quit', 'QUIT'];
/** The time from one attempt to connect to the next: after a failure, and after a success. */
const FAILED_MS = 1000;
const CONNECTED_MS = 100;

/** Whether the cache may connect a client. All caches on that client share it. */
export class Lifecycle {
  /** Whether the application has closed the client, and not connected it since. */
  isClosed = false;
  #nextAt = 0;

  /** Throws if the application has closed the client. */
  checkOpen(): void {
    if (this.isClosed) {
      throw new Error('the Redis client was closed; close the cache before its client');
    }
  }

  /** Calls `connect`, unless the application has closed the client or an attempt was just made. */
  revive(connect: () => Promise<unknown>): void {
    const now = performance.now();
    if (!this.isClosed && now >= this.#nextAt) {
      this.#nextAt = now + FAILED_MS;
      connect().then(
        () => (this.#nextAt = now + CONNECTED_MS),
        () => undefined,
      );
    }
  }
}

interface Client {
  /** In node-redis, the object from which a client and all its views inherit. */
  readonly _self?: Client;
  readonly status?: string;
  /** In ioredis, whether `disconnect` was called. `status` may still be `reconnecting`. */
  readonly manuallyClosing?: boolean;
}

const lifecycles = new WeakMap<object, Lifecycle>();

/** Returns the lifecycle of a client that was passed to a new engine, which may connect it. */
export function adopt(given: object): Lifecycle {
  const client = (given as Client)._self ?? given;
  const lifecycle = lifecycles.get(client) ?? observe(client);
  lifecycles.set(client, lifecycle);
  lifecycle.isClosed = false;
  return lifecycle;
}

function observe(client: Client): Lifecycle {
  const lifecycle = new Lifecycle();
  for (const name of CLOSING) {
    // ioredis calls `disconnect(true)` to reconnect.
    beforeCall(client, name, (first) => (lifecycle.isClosed ||= first !== true));
  }
  // ioredis also calls `connect` for its retries, even while a `QUIT` waits in its queue.
  const isRetry = (): boolean =>
    client.status === 'reconnecting' && client.manuallyClosing !== true;
  beforeCall(client, 'connect', () => (lifecycle.isClosed &&= isRetry()));
  return lifecycle;
}

function beforeCall(client: object, name: string, listener: (first: unknown) => void): void {
  const method: unknown = Reflect.get(client, name);
  // Tracing and tests may replace a method of the class later.
  const home = Object.hasOwn(client, name) ? { [name]: method } : Reflect.getPrototypeOf(client)!;
  if (typeof method === 'function') {
    const value = function (this: unknown, ...args: unknown[]): unknown {
      listener(args[0]);
      return Reflect.apply(Reflect.get(home, name) as typeof method, this, args);
    };
    Reflect.defineProperty(client, name, { value, writable: true, configurable: true });
  }
}
