/**
 * A differential test for store adapters: runs the same seeded operations on a host library with
 * our store and with its own store, in virtual time, and compares the results. `SEED=` runs one
 * seed, `SEEDS=` that many, and `ALL_SEEDS=1` five.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

const { SEED, SEEDS, ALL_SEEDS } = process.env;
const count = Number(SEEDS ?? (ALL_SEEDS ? 5 : 2));
const seeds = SEED ? [Number(SEED)] : Array.from({ length: count }, (_, at) => at + 1);
const STEPS = 300;

/** Pauses in milliseconds. Each step adds 1, so that no call falls exactly on a deadline. */
const PAUSES = [0, 0, 0, 0, 0, 0, 0, 1_000, 20_000, 400_000];

/** Options for a cache that never has to evict and that uses the virtual clock. */
export const ROOMY = { maxSize: 10_000, clock: { now: () => Date.now() } };

/**
 * Declares a test. `make()` returns the host with our store and the host with its own. Each
 * function in `operations` takes `pick`, which draws an item from a list, and returns a call to run
 * on both.
 */
export function sameAnswers(title, make, operations) {
  test(title, async (t) => {
    // `t.mock` is not used, because it records every call.
    const [{ now: dateNow }, { now: performanceNow }] = [Date, performance];
    const origin = Math.ceil(performance.timeOrigin);
    let time = origin + 1_000_000;
    Date.now = () => time;
    performance.now = () => time - performance.timeOrigin;
    t.after(() => {
      [Date.now, performance.now] = [dateNow, performanceNow];
    });
    for (const seed of seeds) {
      const pick = picker(seed);
      const [ours, theirs] = await make();
      for (let step = 0; step < STEPS; step++) {
        time += 1 + pick(PAUSES);
        const drawn = [pick(Object.keys(operations))];
        const call = operations[drawn[0]]((list) => drawn[drawn.push(pick(list)) - 1]);
        const where = `SEED=${seed}, step ${step}: ${JSON.stringify(drawn)}`;
        const answers = { ours: await call(ours), theirs: await call(theirs) };
        try {
          assert.deepEqual(answers.ours, answers.theirs);
        } catch (error) {
          assert.fail(`${where}\n${error.message}`);
        }
      }
    }
  });
}

/** Returns a function that picks random items from lists, using a linear congruential generator. */
function picker(seed) {
  let state = Math.imul(seed, 0x9e3779b1);
  return (list) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return list[Math.floor((state / 2 ** 32) * list.length)];
  };
}
