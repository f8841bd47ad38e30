/**
 * The clocks and timers of the process in virtual time, for one test. However busy the machine is,
 * no timer of the package fires before its turn, and no test waits for one.
 */
import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';

import { ENDLESS_TIMEOUT_MS } from '../../lib/wait.mjs';
import { turn } from './tools.mjs';

const real = { setTimeout, clearTimeout };

/** What works in other threads and returns a Promise. */
const JOBS = [
  [WebAssembly, 'compile'],
  [WebAssembly, 'instantiate'],
  [crypto.subtle, 'digest'],
];

/** A test that takes longer waits for a timeout that it must not wait for, or for nothing. */
const LIMIT_MS = ENDLESS_TIMEOUT_MS / 2;

/**
 * Resolves with what `work(time)` does while time passes by itself: when the process has nothing
 * to do, it jumps to the next timer. Messages of ports, files and compiling take no time. Sockets,
 * threads and other processes are not seen; with those use {@link standingTime}.
 */
export async function inVirtualTime(work) {
  const time = new VirtualTime();
  try {
    return await time.run(work);
  } finally {
    time.restore();
  }
}

/** Returns the body of a test that runs `work(t, time)` {@link inVirtualTime}. */
export const virtually = (work) => (t) => inVirtualTime((time) => work(t, time));

/** Returns a time that stands still, but for its `advance`, until the test `t` ends. */
export function standingTime(t) {
  const time = new VirtualTime();
  t.after(() => time.restore());
  return time;
}

/** Resolves with `'it waits'` after `ms` of virtual time. Throws where time is real. */
export function elapse(ms) {
  if (setTimeout === real.setTimeout) throw new Error('elapse needs virtual time');
  return new Promise((resolve) => {
    setTimeout(resolve, ms, 'it waits');
  });
}

class VirtualTime {
  /** The milliseconds that have passed. */
  now = 0;
  #timers = new Set();
  #replaced = [];
  #messages = 0;
  #jobs = 0;

  constructor() {
    const [wall, monotonic] = [Date.now(), Math.ceil(performance.now())];
    Date.now = () => wall + this.now;
    performance.now = () => monotonic + this.now;
    const clear = (timer) => void (this.#timers.delete(timer) || real.clearTimeout(timer));
    this.#replace(globalThis, 'setTimeout', this.#set.bind(this, false));
    this.#replace(globalThis, 'setInterval', this.#set.bind(this, true));
    this.#replace(globalThis, 'clearTimeout', clear);
    this.#replace(globalThis, 'clearInterval', clear);
    this.#replace(AbortSignal, 'timeout', (ms) => {
      const controller = new AbortController();
      this.#set(false, () => controller.abort(new DOMException('timed out', 'TimeoutError')), ms);
      return controller.signal;
    });
    for (const { prototype } of [MessagePort, BroadcastChannel]) {
      this.#watch(prototype, 'postMessage', () => this.#messages++);
    }
    for (const [owner, name] of JOBS) {
      this.#watch(owner, name, (job) => {
        const end = () => this.#jobs--;
        this.#jobs++;
        job.then(end, end);
      });
    }
  }

  /** Lets `ms` pass; what each timer begins within the process ends before the next one fires. */
  async advance(ms) {
    const end = this.now + ms;
    do await this.#idle();
    while (this.#fireNext(end));
    this.now = end;
  }

  /** Resolves with what `work` does, and fires timers until then. */
  async run(work) {
    // So `until` of wait.mjs polls in virtual time, too.
    this.#replace(timers, 'setTimeout', elapse);
    syncBuiltinESMExports();
    let isOver = false;
    const result = (async () => work(this))();
    const end = () => (isOver = true);
    result.then(end, end);
    for (await this.#idle(); !isOver; await this.#idle()) {
      if (!this.#fireNext(LIMIT_MS)) throw new Error('the test waits for what does not come');
    }
    return result;
  }

  /** Gives the real timers back. The clocks run on from where they are: they never go back. */
  restore() {
    for (const [owner, name, value] of this.#replaced) owner[name] = value;
    syncBuiltinESMExports();
    const [wall, monotonic, since] = [Date.now(), performance.now(), process.uptime()];
    const passed = () => 1_000 * (process.uptime() - since);
    Date.now = () => wall + Math.floor(passed());
    performance.now = () => monotonic + passed();
  }

  #replace(owner, name, value) {
    this.#replaced.push([owner, name, owner[name]]);
    owner[name] = value;
  }

  #watch(owner, name, note) {
    const call = owner[name];
    this.#replace(owner, name, function watched(...words) {
      const result = call.apply(this, words);
      note(result);
      return result;
    });
  }

  #set(repeats, callback, ms, ...words) {
    // As Node does: what is too long, or not positive, is one millisecond.
    const delay = ms >= 1 && ms < 2 ** 31 ? Math.trunc(ms) : 1;
    const timer = {
      fire: () => {
        if (repeats) timer.refresh();
        callback(...words);
      },
      refresh: () => {
        timer.at = this.now + delay;
        this.#timers.add(timer);
        return timer;
      },
      ref: () => timer,
      unref: () => timer,
    };
    return timer.refresh();
  }

  /** Fires the first timer that is due by `end`; returns whether there was one. */
  #fireNext(end) {
    let first;
    for (const timer of this.#timers) if (timer.at < (first?.at ?? end + 1)) first = timer;
    if (first === undefined) return false;
    this.#timers.delete(first);
    this.now = first.at;
    first.fire();
    return true;
  }

  /** Resolves after some turns of the event loop in which nothing was sent or under way. */
  async #idle() {
    for (let quiet = 0; quiet < 4; quiet++) {
      const messages = this.#messages;
      await turn();
      const isWorking = this.#jobs > 0 || process.getActiveResourcesInfo().some(isOfFiles);
      if (isWorking) await new Promise((resolve) => real.setTimeout(resolve, 1));
      if (isWorking || messages !== this.#messages) quiet = -1;
    }
  }
}

const isOfFiles = (resource) => /^(FSReq|CloseReq)/.test(resource);
