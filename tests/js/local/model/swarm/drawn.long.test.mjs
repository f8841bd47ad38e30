/** A new method or option of `TTLCache` has to join the swarm. A spy sees what the plans use. */
import test from 'node:test';

import '../../../../lib/untracked.mjs';
import { Random } from '../../../../lib/random.mjs';
import { assertDrawnOrExcluded, publicNames } from '../../../../lib/swarm.mjs';
import { LOCAL } from '../../../options/local.mjs';
import { planOf } from './plan.mjs';
import { loadProduct } from './platform.mjs';
import { runPlan } from './run.mjs';

const EXCLUDED = {
  'namespace: ifVersion': 'it only logs a warning',
  'Symbol.iterator': 'it is undefined',
  'Symbol.toStringTag': 'it is a constant',
  'nodejs.util.inspect.custom': 'it prints what `entries` yields',
  'tidecache.keySpace': 'only adapters call it, and it reads no entry',
  'tidecache.forEver': 'only adapters call it, and it reads no entry',
  'tidecache.countRead': 'only adapters call it, and it reads no entry',
};
const ONLY_DISTRIBUTED = /: (whenUnavailable|consistency)$/;

/** With these features in each plan, a few plans pass every option to every method. */
const OF_CALLS = 'ttls sliding stale tags conditions cacheErrors timeouts refresh context';
const ALWAYS = Object.fromEntries(OF_CALLS.split(' ').map((feature) => [feature, true]));

test('the swarm draws each method and option of TTLCache, or says why it does not', async () => {
  const product = await loadProduct();
  const names = publicNames(product.TTLCache, 'TTLCache', LOCAL.index);
  const excluded = { ...EXCLUDED };
  for (const name of names.filter((one) => ONLY_DISTRIBUTED.test(one))) {
    excluded[name] = 'a TTLCache ignores it';
  }
  const drawn = new Set();
  const spied = { ...product, TTLCache: spyOn(product.TTLCache, drawn) };
  const isMissing = (name) => !drawn.has(name) && !excluded[name];
  for (let seed = 1; seed <= 200 && names.some(isMissing); seed++) {
    await runPlan(spied, planOf(new Random(seed), seed, ALWAYS));
  }
  assertDrawnOrExcluded(names, drawn, excluded);
});

/** Returns a subclass that adds the members and options that are used to `drawn`. */
function spyOn(TTLCache, drawn) {
  const note = (name, args) => {
    drawn.add(name);
    for (const options of args.filter((one) => one?.constructor === Object)) {
      for (const option of Object.keys(options)) drawn.add(`${name}: ${option}`);
    }
  };
  const hooks = ['preSet', 'postGet'];
  class Spied extends TTLCache {
    constructor(options) {
      super(options);
      note('new', [options]);
      // A spy on a hook would count as a hook.
      for (const hook of hooks) if (this[hook] !== TTLCache.prototype[hook]) drawn.add(hook);
    }
  }
  for (const key of Reflect.ownKeys(TTLCache.prototype)) {
    if (key === 'constructor' || hooks.includes(key)) continue;
    const descriptor = Object.getOwnPropertyDescriptor(TTLCache.prototype, key);
    for (const [kind, original] of Object.entries(descriptor)) {
      if (typeof original !== 'function') continue;
      descriptor[kind] = function (...args) {
        note(key.description ?? key, args);
        return original.apply(this, args);
      };
    }
    Object.defineProperty(Spied.prototype, key, descriptor);
  }
  return Spied;
}
