/** Ends shared clock readings with the turn of the event loop, in runtimes with `setImmediate`. */

import { setEndOfTurn } from './clock.js';

const { setImmediate } = globalThis as { setImmediate?(callback: () => void): unknown };
if (typeof setImmediate === 'function') {
  setEndOfTurn(setImmediate);
}
