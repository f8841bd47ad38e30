/** A slow storage behind a pool of connections, for virtual time. */
import { elapse } from '../../lib/time/virtual-time.mjs';
import { MemoryDriver } from './memory-driver.mjs';

/**
 * Each call needs one of `size` connections for `latency()` milliseconds. Like most pools, it
 * serves calls in their order and ignores their signals.
 */
export class PooledDriver extends MemoryDriver {
  /** Whether a call hangs forever, and keeps its connection. */
  hangs = () => false;

  constructor(rows, size, latency) {
    super(rows);
    const waiting = [];
    let free = size;
    this.before = async (method, key) => {
      if (free > 0) free--;
      else await new Promise((resolve) => waiting.push(resolve));
      await this.#elapse(latency());
      if (this.hangs(method, key)) await new Promise(() => {});
      if (waiting.length > 0) waiting.shift()();
      else free++;
    };
  }

  #timers = new Map();

  /** Calls that end together share a timer, because virtual timers are costly. */
  #elapse(ms) {
    const end = performance.now() + ms;
    if (!this.#timers.has(end)) this.#timers.set(end, elapse(ms));
    return this.#timers.get(end);
  }
}
