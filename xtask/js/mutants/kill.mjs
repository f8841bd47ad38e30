/**
 * Finds for each mutant a test that fails with it, in as few runs as it can.
 *
 * 1. Each mutant is tried alone, on quick tests of its likeliest files. That kills most.
 * 2. Each file is tried with the remaining mutants in a few large groups. A test that fails then
 *    runs with fewer and fewer of them.
 *
 * A test has killed a mutant if it fails again with only that one, and passes without it.
 */
import { inParallel } from './parallel.mjs';
import { tryTests } from './test-file.mjs';

/** In step 1: the number of files tried for each mutant, and the time budget for each file. */
const LIKELY_FILES = 3;
const QUICK_SECONDS = 0.5;
/** A file whose quick tests take longer than this is left to step 2. */
const SLOW_SECONDS = 2.5;
/** Mutants within this many lines of each other are usually killed by the same file. */
const NEAR_LINES = 25;

const costOf = ({ cpu, idle }) => cpu + idle / 4;
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
const isAlive = (mutant) => mutant.killer === undefined;
const reachesAny = (test, mutants) => mutants.some(({ id }) => test.reached.has(id));

/** The tests of one file, which has been observed without mutants. */
class TestFile {
  #root;
  #usual;
  #onKill;
  #needed = new Map();

  constructor(root, usual, onKill) {
    this.#root = root;
    this.#usual = usual;
    this.#onKill = onKill;
    this.reached = new Set(usual.tests.flatMap((test) => [...test.reached]));
    this.cost = sum([usual.start, ...usual.tests].map(costOf));
  }

  /** Returns the cheapest tests that reach `mutant`, in the file's order, and their cost. */
  quickTests(mutant) {
    const reaching = this.#usual.tests.filter((test) => test.reached.has(mutant.id));
    const chosen = new Set();
    let cost = 0;
    for (const test of reaching.toSorted((one, other) => costOf(one) - costOf(other))) {
      if (chosen.size > 0 && cost + costOf(test) > QUICK_SECONDS) break;
      chosen.add(test);
      cost += costOf(test);
    }
    const tests = reaching.filter((test) => chosen.has(test));
    return { tests, cost: cost + costOf(this.#usual.start) };
  }

  /** Tries all tests with all of `mutants`. */
  async tryAll(mutants) {
    const group = mutants.filter(isAlive);
    const reached = await this.try(this.#usual.tests, group);
    // One mutant may have kept the tests from reaching others.
    const barred = group.filter(({ id }) => !reached.has(id));
    if (barred.length < group.length) await this.tryAll(barred);
  }

  /** Runs the `tests` that reach one of `mutants`. Returns the ids of the reached mutants. */
  async try(tests, mutants, reached = new Set()) {
    const group = mutants.filter(isAlive);
    const reaching = tests.filter((test) => reachesAny(test, group));
    if (reaching.length === 0) return reached;
    const result = await tryTests(this.#root, this.#usual, reaching, group);
    for (const id of result.reached) reached.add(id);
    if (result.failed === undefined) return reached;

    const test = result.failed;
    const needed = await this.#neededFor(test);
    if (needed !== undefined) {
      const candidates = group.filter(({ id }) => test.reached.has(id));
      const suspects = candidates.filter(({ id }) => result.reached.has(id));
      await this.#blame(needed, suspects);
      const barred = candidates.filter(({ id }) => !result.reached.has(id));
      await this.#failsWith(needed, barred);
    }
    // If only several mutants together fail a test, they would fail the next ones too.
    const later = reaching.slice(reaching.indexOf(test) + 1);
    for (const part of group.every(isAlive) ? halves(group) : [group]) {
      await this.try(later, part, reached);
    }
    return reached;
  }

  /** Kills the `mutants` that make `tests` fail, given that the tests fail with all of them on. */
  async #blame(tests, mutants) {
    // A mutant that few tests reach is the likeliest, so a small part of the rarest is tried first.
    const sorted = mutants.toSorted((one, other) => one.reachedBy - other.reachedBy);
    const rarest = sorted.splice(0, Math.ceil(sorted.length / 3));
    if (await this.#failsWith(tests, rarest)) {
      await this.#failsWith(tests, sorted);
    } else if (sorted.length > 0) {
      await this.#blame(tests, sorted);
    }
  }

  /** Returns whether `tests` fail with `mutants`, and kills those that are the cause. */
  async #failsWith(tests, mutants) {
    const group = mutants.filter(isAlive);
    if (group.length === 0) return false;
    const { failed, reached } = await tryTests(this.#root, this.#usual, tests, group);
    const suspects = group.filter(({ id }) => reached.has(id));
    if (failed === undefined || suspects.length === 0) return false;
    if (group.length === 1) {
      this.#kill(group[0], failed);
    } else {
      await this.#blame(tests, suspects);
      const barred = group.filter(({ id }) => !reached.has(id));
      await this.#failsWith(tests, barred);
    }
    return true;
  }

  #kill(mutant, test) {
    if (!isAlive(mutant)) return;
    mutant.killer = `${this.#usual.file}: ${test.name}`;
    this.#onKill(mutant);
  }

  /**
   * Resolves with `test` and the earlier tests it needs, or `undefined` if it fails without
   * mutants.
   */
  #neededFor(test) {
    if (!this.#needed.has(test)) this.#needed.set(test, this.#findNeeded(test));
    return this.#needed.get(test);
  }

  async #findNeeded(test) {
    const upToIt = this.#usual.tests.slice(0, this.#usual.tests.indexOf(test) + 1);
    for (const tests of [[test], upToIt]) {
      const { failed } = await tryTests(this.#root, this.#usual, tests, []);
      if (failed === undefined) return tests;
    }
    return undefined;
  }
}

/** Splits mutants into groups without nesting, since an outer mutant would mask an inner one. */
function apart(mutants) {
  const groups = [];
  for (const mutant of mutants) {
    const overlaps = ({ file, start, end }) =>
      file === mutant.file && start < mutant.end && mutant.start < end;
    const group = groups.find((others) => !others.some(overlaps));
    if (group === undefined) groups.push([mutant]);
    else group.push(mutant);
  }
  return groups;
}

/** Separates neighbours, since they are the likeliest to act together. */
function halves(mutants) {
  return [0, 1].map((half) => mutants.filter((_, at) => at % 2 === half));
}

/** Returns the files that reach `mutant`, with cheap ones that cover much nearby code first. */
function likeliest(mutant, all, files) {
  const near = all.filter(
    ({ file, line }) => file === mutant.file && Math.abs(line - mutant.line) < NEAR_LINES,
  );
  const scoreOf = (file) =>
    near.filter(({ id }) => file.reached.has(id)).length ** 4 / file.quickTests(mutant).cost;
  return files
    .filter((file) => file.reached.has(mutant.id) && file.quickTests(mutant).cost < SLOW_SECONDS)
    .map((file) => [scoreOf(file), file])
    .sort(([one], [other]) => other - one)
    .map(([, file]) => file);
}

/** Gives each of `mutants` the number of tests that it is `reachedBy`, and its `killer`, if any. */
export async function kill({ root, mutants, all, observed, onKill }) {
  const files = observed.map((usual) => new TestFile(root, usual, onKill));
  const tests = observed.flatMap((usual) => usual.tests);
  for (const mutant of mutants) {
    mutant.reachedBy = tests.filter(({ reached }) => reached.has(mutant.id)).length;
  }
  await inParallel(mutants, async (mutant) => {
    for (const file of likeliest(mutant, all, files).slice(0, LIKELY_FILES)) {
      await file.try(file.quickTests(mutant).tests, [mutant]);
    }
  });
  const cheapestFirst = files.toSorted((one, other) => one.cost - other.cost);
  await inParallel(cheapestFirst, async (file) => {
    const reached = mutants.filter((mutant) => isAlive(mutant) && file.reached.has(mutant.id));
    for (const group of apart(reached)) await file.tryAll(group);
  });
}
