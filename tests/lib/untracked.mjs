/**
 * For test files that make very many Promises: import this before our other modules.
 *
 * Node's test runner follows each Promise with a hook, to know which test is running after an
 * `await`. That can double the time of a test, so the runner starts here without that hook. An
 * uncaught error still fails the file, but may name no test. After an `await`, use `t.test` and
 * `t.after`: `test` and `after` would belong to the file. An `AsyncLocalStorage` still works.
 */
import { before } from 'node:test';
import { promiseHooks } from 'node:v8';

const { createHook } = promiseHooks;
const doNothing = () => {};

promiseHooks.createHook = () => doNothing;
// The first call of `node:test` starts the runner.
before(doNothing);
promiseHooks.createHook = createHook;
