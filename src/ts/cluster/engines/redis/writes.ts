/**
 * Sends each write after a command that deletes its guard, so that no running load is stored.
 *
 * A client spends as much time on that command as on the write. So values that are stored one after
 * another in one turn share it. The first is sent at once, and in its caller's trace; the others at
 * the end of the turn or before the next command, in the trace that is active then.
 *
 * Without that command, a slow load would be stored once the newer value has expired or was
 * evicted. A Cluster does not share it.
 */

import { soon } from '../../../base/waiting.js';
import type { Argument } from '../resp.js';
import { messageOf, type RedisLink } from './link.js';

/** The most writes that share a command. */
const SHARED_MAX = 256;

/** A write that is not sent yet. */
interface Write {
  readonly guard: Argument;
  readonly send: () => Promise<boolean>;
  readonly resolve: (answer: boolean) => void;
  readonly reject: (error: unknown) => void;
}

/** The writes of one connection. It calls {@link flush} before each command, to keep the order. */
export class GuardedWrites {
  readonly #link: RedisLink;
  /** Whether a command may have keys of several slots. True for a single server until one fails. */
  #joinsSlots: boolean;
  #waiting: Write[] = [];
  /** The signal that a write needs to join. If it drops the shared command, it drops them all. */
  #signal: AbortSignal | undefined;

  constructor(link: RedisLink) {
    this.#link = link;
    this.#joinsSlots = !link.isCluster;
  }

  /** Deletes a guard, and calls `send` right after that command. Resolves when both are done. */
  alone(guard: Argument, signal: AbortSignal, send: Write['send']): Promise<boolean> {
    return Promise.all([this.#unlink([guard], signal), send()]).then(([, answer]) => answer);
  }

  /**
   * Like {@link alone}, for a write that leaves a value. If the shared command fails, the guard is
   * deleted one round trip after the write. Until then, only that value keeps a load from being
   * stored.
   */
  together(guard: Argument, signal: AbortSignal, send: Write['send']): Promise<boolean> {
    if (signal === this.#signal && this.#waiting.length < SHARED_MAX) {
      return new Promise((resolve, reject) => this.#waiting.push({ guard, send, resolve, reject }));
    }
    const first = this.alone(guard, signal, send);
    if (this.#joinsSlots) {
      this.#signal = signal;
      soon(this.flush);
    }
    return first;
  }

  /** Sends the waiting writes. */
  readonly flush = (): void => {
    const signal = this.#signal;
    const writes = this.#waiting;
    this.#signal = undefined;
    if (signal === undefined || writes.length === 0) {
      return;
    }
    this.#waiting = [];
    try {
      this.#send(writes, signal);
    } catch (error) {
      for (const { reject } of writes) {
        reject(error);
      }
    }
  };

  #send(writes: readonly Write[], signal: AbortSignal): void {
    const guards = writes.map(({ guard }) => guard);
    const shared = this.#unlink(guards, signal);
    for (const { guard, send, resolve, reject } of writes) {
      // A cluster behind one address, or a proxy that has lost one of its servers.
      const retry = (error: unknown): Promise<unknown> => {
        if (guards.length === 1 || signal.aborted) {
          throw error;
        }
        this.#joinsSlots &&= !messageOf(error).startsWith('CROSSSLOT');
        return this.#unlink([guard], signal);
      };
      Promise.all([send(), shared.catch(retry)]).then(([answer]) => {
        resolve(answer);
      }, reject);
    }
  }

  #unlink(guards: readonly Argument[], signal: AbortSignal): Promise<unknown> {
    return this.#link.send(guards[0]!, ['UNLINK', ...guards], signal);
  }
}
