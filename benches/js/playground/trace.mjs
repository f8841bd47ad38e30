/**
 * Measures the CPU time of a page's threads with Chromium's tracing. It uses CPU time instead of
 * elapsed time, because the machine may have other work.
 */
import assert from 'node:assert/strict';

const CATEGORIES = ['toplevel', 'devtools.timeline', 'disabled-by-default-devtools.timeline'];
CATEGORIES.push('blink.user_timing');

/** The trace events for a task on a thread with its own queue, and on the thread pool. */
const TASKS = ['RunTask', 'ThreadPool_RunTask'];
const US_PER_MS = 1000;

/** Starts tracing. Resolves with a function that stops it and resolves with the `Trace`. */
export async function trace(page) {
  const browser = page.context().browser();
  await browser.startTracing(page, { categories: CATEGORIES });
  return async () => {
    const buffer = await browser.stopTracing();
    return new Trace(JSON.parse(buffer.toString()).traceEvents);
  };
}

/** A recorded trace. All times are in milliseconds. */
class Trace {
  #events;

  constructor(events) {
    this.#events = events;
  }

  /** Returns the CPU time of all browser threads from the page's navigation to the mark `name`. */
  untilMark(name) {
    const mark = this.#named(name);
    const { navigationId } = mark.args.data;
    const isStart = ({ name, args }) =>
      name === 'navigationStart' && args.data?.navigationId === navigationId;
    const start = this.#events.find(isStart);
    assert.ok(start, 'the trace has the navigation');
    const tasks = this.#tasks().filter(({ ts }) => ts >= start.ts && ts <= mark.ts);
    assert.ok(tasks.length > 0, 'the trace has tasks');
    return sum(tasks);
  }

  /** Returns the CPU time of each main-thread task between two marks, longest first. */
  tasksBetween(from, to) {
    const [first, last] = [this.#named(from), this.#named(to)];
    const isOfPage = ({ pid, tid, ts }) =>
      pid === first.pid && tid === first.tid && ts >= first.ts && ts <= last.ts;
    const tasks = this.#tasks().filter(isOfPage);
    assert.ok(tasks.length > 0, 'the trace has tasks');
    return tasks.map(({ tdur }) => tdur / US_PER_MS).sort((left, right) => right - left);
  }

  /** Returns the main thread's CPU time for each frame between two marks, longest first. */
  framesBetween(from, to) {
    const [first, last] = [this.#named(from), this.#named(to)];
    const isOfPage = ({ pid, tid, ts }) =>
      pid === first.pid && tid === first.tid && ts >= first.ts && ts <= last.ts;
    const starts = this.#events
      .filter((event) => event.name === 'FireAnimationFrame' && isOfPage(event))
      .map(({ ts }) => ts);
    const work = new Array(starts.length).fill(0);
    for (const { ts, dur, tdur = 0 } of this.#tasks().filter(isOfPage)) {
      // A task belongs to the frame that was the newest when it ended.
      const next = starts.findIndex((start) => start > ts + dur);
      work[next === -1 ? starts.length - 1 : Math.max(0, next - 1)] += tdur / US_PER_MS;
    }
    return work.sort((left, right) => right - left);
  }

  #named(name) {
    const event = this.#events.find((one) => one.name === name && one.cat.includes('user_timing'));
    assert.ok(event, `the trace has the mark ${name}`);
    return event;
  }

  #tasks() {
    return this.#events.filter(({ ph, name }) => ph === 'X' && TASKS.includes(name));
  }
}

/** Returns the total CPU time of tasks. A task without `tdur` was too short to measure. */
function sum(tasks) {
  return tasks.reduce((total, { tdur = 0 }) => total + tdur, 0) / US_PER_MS;
}
