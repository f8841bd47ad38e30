/**
 * Runs seeded operations on a host over our store and over its own, in virtual time, and compares
 * the answers. `SEED=` runs one seed, `SEEDS=` that many, `ALL_SEEDS=1` five.
 */
import assert from 'node:assert/strict';
import test from 'node:test';

const { SEED, SEEDS, ALL_SEEDS } = process.env;
const count = Number(SEEDS ?? (ALL_SEEDS ? 5 : 2));
const seeds = SEED ? [Number(SEED)] : Array.from({ length: count }, (_, at) => at + 1);
const STEPS = 300;

/** Pauses in milliseconds. Each step adds 1, so that no call falls exactly on a deadline. */
const PAUSES = [0, 0, 0, 0, 0, 0, 0, 1_000, 20_000, 400_000];

/** The options of a cache that has room for all, and follows the virtual time. */
export const ROOMY = { maxSize: 10_000, clock: { now: () => Date.now() } };

/**
 * `make()` returns our side and the host's. `operations` has functions that take `pick`, which
 * draws an item of a list, and return a call for a side.
 */
export function sameAnswers(title, make, operations) {
  test(title, async (t) => {
    // Not by `t.mock`, which records each call.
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

/** Returns a function that draws items of lists, by a linear congruential generator. */
function picker(seed) {
  let state = Math.imul(seed, 0x9e3779b1);
  return (list) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return list[Math.floor((state / 2 ** 32) * list.length)];
  };
}
