/** Runs a plan, and checks the invariants after each step. */
import { READS, REMOVALS, versionOf, WRITES } from './calls.mjs';
import { checkInvariants } from './invariants.mjs';
import { LIFECYCLE } from './lifecycle.mjs';
import { LOADS, settle } from './loads.mjs';
import { planOf, simpler } from './plan.mjs';
import { loadProduct, passTime, time, turn } from './platform.mjs';
import { TRANSACTIONS } from './transactions.mjs';
import { World } from './world.mjs';

export const SEEDS_IN_CI = 250;

const CALLS = { ...READS, ...WRITES, ...REMOVALS, ...LOADS, ...TRANSACTIONS, ...LIFECYCLE };

// The package warns of loads that end after their timeout, which plans have on purpose.
console.warn = () => {};

/** Returns the argument of `runSwarm`. `which` is the argument of `loadProduct`. */
export function swarmOf(which) {
  let product;
  async function run(plan) {
    product ??= await loadProduct(which);
    try {
      await runPlan(product, plan);
    } catch (error) {
      // The fault may have damaged the WebAssembly memory.
      product = undefined;
      throw error;
    }
  }
  return { planOf, run, simpler };
}

/** Rejects with the first fault of a plan. */
export async function runPlan(product, plan) {
  const world = new World(product, plan, perform);
  try {
    await world.start();
    for (const step of plan.steps) {
      if (!world.fault) await runStep(world, step);
    }
    if (!world.fault) await checkEnd(world);
  } catch (error) {
    world.check(false, `throws ${error.name}`, error);
  }
  await world.end();
  time.reset();
  if (world.fault) throw world.fault;
}

async function runStep(world, step) {
  const { model, running, channel } = world;
  model.beginStep();
  model.step.isMixed = step.beside !== undefined;
  world.leastSize = world.maxSize;
  world.interruption = step.interruption && { ...step.interruption };
  perform(world, step);
  if (step.beside) perform(world, step.beside);
  do {
    for (const message of channel.messages.splice(0)) {
      for (const receive of channel.receivers) receive(message);
    }
    while (running.length > 0) await running.pop();
    await turn();
  } while (running.length + channel.messages.length > 0);
  world.interruption = undefined;
  if (step.interruption?.takesMs) {
    // Ends the shared reading of the clock, and runs the timers that have become due.
    passTime(0);
    await turn();
  }
  model.endStep();
  await checkInvariants(world);
}

/** Starts the call of a step. */
function perform(world, step) {
  const running = CALLS[step.call](world, callOf(world, step));
  world.running.push(running.catch((error) => world.allow(error)));
}

/** Returns what the function of a call needs. `api` is either `cache` or `cache.sync`. */
function callOf(world, step) {
  const { pairs, variant, loader } = step;
  const [[key, id]] = pairs;
  const space = world.has.namespaces ? step.space : '';
  const name = space + key;
  const cache = world.spaces[space];
  const api = world.has.sync && variant % 2 === 1 ? cache.sync : cache;
  const options = { ...step.options };
  if (options.ifVersion) options.ifVersion = versionOf(world, name, options.ifVersion);
  const given = shortestForm(world, options);
  const keys = pairs.map((pair) => pair[0]);
  const value = world.values.encode(id);
  return { cache, api, space, name, key, id, value, keys, pairs, options, given, variant, loader };
}

/** Returns options as applications pass them, since the short forms take other paths. */
function shortestForm(world, options) {
  const names = Object.keys(options).join();
  if (names === 'ttl') return world.has.dates ? new Date(time.now + options.ttl) : options.ttl;
  return names === '' ? undefined : options;
}

/** Every call ends, and closing reports all entries that are left. */
async function checkEnd(world) {
  const { model } = world;
  // A call that loads again after an invalidation does so only when its other loads have ended.
  for (let round = 0; round < 2; round++) {
    while (model.loads.length > 0) settle(world, model.loads[0], true);
    await turn();
  }
  world.check(world.waiting === 0, 'a call never ends');
  await world.cache[Symbol.asyncDispose]();
  for (const [name, { id }] of world.has.reports ? model.held : []) {
    const reports = world.reports.filter((report) => report.id === id);
    world.check(reports.length === 1, 'close does not report an entry once', name);
  }
}
