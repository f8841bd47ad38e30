/** The garbage collector of the test's own process. */
import v8 from 'node:v8';
import vm from 'node:vm';

import { until } from './wait.mjs';

v8.setFlagsFromString('--expose-gc');

/** Runs a full collection. */
export const collectGarbage = vm.runInNewContext('gc');

/** Returns the size of the heap after a collection. */
export function heapBytes() {
  collectGarbage();
  return process.memoryUsage().heapUsed;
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
