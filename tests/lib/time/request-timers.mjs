/** Finds the timers that keep a request in memory after its end. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';

/** Runs `work` as a request. Resolves with where the package set timers in it that are pending. */
export async function timersLeftBy(work) {
  const [request, timers] = [new AsyncLocalStorage(), new Map()];
  const init = (_, type, __, timer) => {
    if (type === 'Timeout' && request.getStore() !== undefined) {
      const frames = new Error().stack.split('\n').slice(2);
      const caller = frames.find((frame) => !frame.includes('node:'));
      if (/(pkg|node_modules.tidecache)[/\\]/.test(caller)) timers.set(timer, caller);
    }
  };
  const hook = createHook({ init }).enable();
  try {
    await request.run({}, work);
    await setImmediate();
    return [...timers].filter(([timer]) => !timer._destroyed).map(([, caller]) => caller);
  } finally {
    hook.disable();
    request.disable();
  }
}
