/** The garbage collector of the test's own process. */
import v8 from 'node:v8';
import vm from 'node:vm';

import { until } from './wait.mjs';

v8.setFlagsFromString('--expose-gc');

/** Runs a full collection. */
export const collectGarbage = vm.runInNewContext('gc');

/**
 * Returns the size of what is alive on the heap. A single reading can be some 256 kB pages too
 * high, because it includes the space that V8's compiler threads have reserved.
 */
export function heapBytes() {
  const readings = Array.from({ length: 3 }, () => {
    collectGarbage();
    return process.memoryUsage().heapUsed;
  });
  return Math.min(...readings);
}

/**
 * Waits until the targets of all these `WeakRef`s are gone. One collection may not be enough: V8
 * holds a function, and all that it can reach, while another thread compiles it.
 */
export function untilCollected(what, references) {
  return until(`the collector has taken ${what}`, () => {
    collectGarbage();
    return references.every((reference) => reference.deref() === undefined);
  });
}

/** Collects garbage until finalizers have run, also those of objects that finalizers have freed. */
export async function runFinalizers() {
  for (let round = 0; round < 3; round++) {
    let hasRun = false;
    const registry = new FinalizationRegistry(() => (hasRun = true));
    registry.register({}, undefined);
    await until('a finalizer has run', () => {
      collectGarbage();
      // The registry has to stay alive until then.
      return hasRun && registry;
    });
  }
}
