/**
 * For files whose tests make very many Promises: import this before the first `test`.
 *
 * Node's test runner follows each Promise with an async hook, only to name the test in which an
 * uncaught error began. That makes such tests up to twice as slow, so the hook stays off here. An
 * uncaught error still fails the file. `describe` needs the hook.
 */
import { createHook } from 'node:async_hooks';

createHook({}).constructor.prototype.enable = function enable() {
  return this;
};
