/**
 * Swarm tests: each seed draws its own subset of the options and calls, so that rare ones meet.
 *
 * A plan is plain data, `{ config, steps }`. `config` has the options and features that were drawn,
 * and must also work without any one of them. A step is a call, or an array of calls that overlap.
 */
import assert from 'node:assert/strict';
import { inspect } from 'node:util';

import { Random, seeds } from './random.mjs';

/** A broken invariant. `kind` names it without any values, so that a shorter plan can match. */
export class Fault extends Error {
  constructor(kind, details = {}) {
    super(`${kind} ${show(details)}`);
    this.kind = kind;
  }
}

/** Returns each of `choices` with the chance `share`. The result may be empty. */
export function someOf(random, choices, share = 0.5) {
  return choices.filter(() => random.happens(share));
}

/** Like `someOf`, but returns at least one choice. */
export function subsetOf(random, choices, share = 0.5) {
  const drawn = someOf(random, choices, share);
  return drawn.length > 0 ? drawn : [random.pick(choices)];
}

/** Draws features by their chances: `{ tags: 0.5, bytes: 0.2 }` may give `{ tags: true }`. */
export function drawFeatures(random, chances) {
  const names = Object.keys(chances).filter((name) => random.happens(chances[name]));
  return Object.fromEntries(names.map((name) => [name, true]));
}

/**
 * Runs the plans of `count` seeds. Rejects at the first that fails, with its seed and a short plan.
 *
 * - `planOf(random, seed)` returns a plan.
 * - `run(plan)` rejects if the plan fails, best with a `Fault`. It must not change the plan.
 * - `simpler(step)` returns simpler variants of a step, for shrinking.
 * - `maxRuns` limits the runs for shrinking. Lower it if a run is slow. `SHRINK=` overrides it.
 */
export async function runSwarm(count, { planOf, run, simpler = withOneCallLess, maxRuns = 2_000 }) {
  for (const seed of seeds(count)) {
    const plan = planOf(new Random(seed), seed);
    const error = await errorOf(run, plan);
    if (error !== undefined) {
      const failure = new Failure(run, plan, error, Number(process.env.SHRINK ?? maxRuns));
      await failure.shrink(simpler);
      throw new Error(`SEED=${seed}: ${failure}`, { cause: failure.error });
    }
  }
}

/** The shortest known plan that fails in a certain way. */
class Failure {
  constructor(run, plan, error, runsLeft) {
    Object.assign(this, { run, plan, error, runsLeft });
  }

  async shrink(simpler) {
    let before;
    while (before !== this.plan) {
      before = this.plan;
      await this.#removeSteps();
      await this.#removeFeatures();
      await this.#simplifySteps(simpler);
    }
  }

  toString() {
    const { steps, ...rest } = this.plan;
    return [this.error.message, show(rest), ...steps.map(show)].join('\n  ');
  }

  async #removeSteps() {
    for (let size = this.plan.steps.length >> 1; size >= 1; size >>= 1) {
      for (let at = this.plan.steps.length - size; at >= 0; at -= size) {
        await this.#attempt({ steps: this.plan.steps.toSpliced(at, size) });
      }
    }
  }

  async #removeFeatures() {
    for (const name of Object.keys(this.plan.config)) {
      const config = { ...this.plan.config };
      delete config[name];
      await this.#attempt({ config });
    }
  }

  async #simplifySteps(simpler) {
    for (const at of this.plan.steps.keys()) {
      for (const step of simpler(this.plan.steps[at])) {
        if (await this.#attempt({ steps: this.plan.steps.with(at, step) })) {
          break;
        }
      }
    }
  }

  /** Keeps a change of the plan if it still fails in the same way. Resolves with whether it does. */
  async #attempt(change) {
    if (this.runsLeft-- <= 0) {
      return false;
    }
    const plan = { ...this.plan, ...change };
    const error = await errorOf(this.run, plan);
    const isSame = error !== undefined && kindOf(error) === kindOf(this.error);
    if (isSame) {
      Object.assign(this, { plan, error });
    }
    return isSame;
  }
}

/**
 * Returns the methods and getters of a class, and its options: `set`, `set: ttl`, `new: maxSize`.
 *
 * `table` is one of `tests/js/options`, such as `LOCAL.index`, which another test compares with the
 * declarations. `name` is the name of the class in it.
 */
export function publicNames(Class, name, table) {
  const names = new Set();
  for (let at = Class.prototype; at !== Object.prototype; at = Object.getPrototypeOf(at)) {
    Reflect.ownKeys(at).forEach((key) => names.add(key.description ?? key));
  }
  names.delete('constructor');
  for (const [callee, options] of Object.entries(table)) {
    const [owner, method = 'new'] = callee.split('.');
    if (owner === name) {
      Object.keys(options).forEach((option) => names.add(`${method}: ${option}`));
    }
  }
  return [...names];
}

/** Asserts that each of `names` is either in `drawn` or in `excluded`, which maps it to a reason. */
export function assertDrawnOrExcluded(names, drawn, excluded) {
  const used = new Set(drawn);
  const missing = names.filter((name) => !used.has(name) && !excluded[name]);
  assert.deepEqual(missing, [], `draw these, or exclude them with a reason: ${missing.join(', ')}`);
  const outdated = Object.keys(excluded).filter((name) => used.has(name) || !names.includes(name));
  assert.deepEqual(outdated, [], `these are excluded, but drawn or gone: ${outdated.join(', ')}`);
}

async function errorOf(run, plan) {
  try {
    await run(plan);
    return undefined;
  } catch (error) {
    return error;
  }
}

function kindOf(error) {
  return error.kind ?? error.message.split('\n')[0];
}

function withOneCallLess(step) {
  return Array.isArray(step) && step.length > 1 ? step.map((_, at) => step.toSpliced(at, 1)) : [];
}

function show(value) {
  return inspect(value, { depth: 6, breakLength: Infinity, compact: true, maxStringLength: 200 });
}
