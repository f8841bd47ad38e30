/**
 * Loaded by each process of a test. It turns on the mutants of `MUTANTS_ON`, and appends lines of
 * JSON to the file `MUTANTS_LOG`: the id of a mutant that is reached, and the start of a test.
 */
const { openSync, readFileSync, writeSync } = require('node:fs');
const { promiseHooks } = require('node:v8');
const { isMainThread } = require('node:worker_threads');

const { MUTANTS_FILE, MUTANTS_LOG, MUTANTS_ON } = process.env;
// Save these functions, because some tests replace them.
const { cpuUsage, uptime } = process;
const { stringify } = JSON;

const [OFF, ON] = [1, 2];
const on = new Set(MUTANTS_ON?.split(',').filter(Boolean).map(Number));
/** For each mutant: 0 until the running test reaches it, and then `OFF` or `ON`. */
const states = new Uint8Array(65_536);
const log = MUTANTS_LOG === undefined ? undefined : openSync(MUTANTS_LOG, 'a');

function note(line) {
  if (log !== undefined) writeSync(log, `${stringify(line)}\n`);
}

function isMutantOn(id) {
  if (states[id] === 0) {
    states[id] = on.has(id) ? ON : OFF;
    note(id);
  }
  return states[id] === ON;
}

/** Logs the start of the test `name`. Without a name, it logs the end of the last test. */
function noteStart(name) {
  const { user, system } = cpuUsage();
  note({ name, cpu: (user + system) / 1e6, seconds: uptime() });
  states.fill(0);
}

function followTests() {
  const { createHook } = promiseHooks;
  // The hook below starts the runner, which is too early for tests/lib/untracked.mjs.
  if (readFileSync(MUTANTS_FILE, 'utf8').includes('/untracked.mjs')) {
    promiseHooks.createHook = () => () => {};
  }
  let running;
  require('node:test').beforeEach(({ name, fullName }) => {
    // A subtest cannot run without its test.
    if (fullName.startsWith(`${running} > `)) return;
    running = fullName;
    noteStart(name);
  });
  promiseHooks.createHook = createHook;
  process.on('exit', () => noteStart());
}

Object.defineProperty(globalThis, 'isMutantOn', { value: isMutantOn });
if (isMainThread && MUTANTS_FILE !== undefined) {
  // The programs that a test starts belong to that test.
  delete process.env.MUTANTS_FILE;
  followTests();
}
