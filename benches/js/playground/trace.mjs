/**
 * What a page's threads computed, by the browser's own tracing. Work is judged by the time that a
 * thread ran and not by the time that passed: the machine may have other work.
 */
import assert from 'node:assert/strict';

const CATEGORIES = ['toplevel', 'devtools.timeline', 'disabled-by-default-devtools.timeline'];
CATEGORIES.push('blink.user_timing');

/** A task of a thread that has a queue of its own, and one of the pool. */
const TASKS = ['RunTask', 'ThreadPool_RunTask'];
const US_PER_MS = 1000;

/** Begins to record what the browser does; resolves with what ends that and has the record. */
export async function trace(page) {
  const browser = page.context().browser();
  await browser.startTracing(page, { categories: CATEGORIES });
  return async () => {
    const buffer = await browser.stopTracing();
    return new Trace(JSON.parse(buffer.toString()).traceEvents);
  };
}

/** What was recorded; all times are milliseconds. */
class Trace {
  #events;

  constructor(events) {
    this.#events = events;
  }

  /** Returns what all threads of the browser computed from the page's navigation to its mark. */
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

  /** Returns what each task of the page's own thread computed between two marks, most first. */
  tasksBetween(from, to) {
    const [first, last] = [this.#named(from), this.#named(to)];
    const isOfPage = ({ pid, tid, ts }) =>
      pid === first.pid && tid === first.tid && ts >= first.ts && ts <= last.ts;
    const tasks = this.#tasks().filter(isOfPage);
    assert.ok(tasks.length > 0, 'the trace has tasks');
    return tasks.map(({ tdur }) => tdur / US_PER_MS).sort((left, right) => right - left);
  }

  /** Returns what the page's own thread computed for each frame between two marks, most first. */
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

/** Returns the time that threads ran; a task without it was too short to tell. */
function sum(tasks) {
  return tasks.reduce((total, { tdur = 0 }) => total + tdur, 0) / US_PER_MS;
}
