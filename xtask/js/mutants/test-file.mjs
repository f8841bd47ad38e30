/** Runs tests of one file with some mutants enabled. It needs Linux, whose /proc reveals a hang. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';

const FAILED = /^\s*not ok \d+ - (?!.*# TODO)(.*)$/;
const PRELOAD = path.join(import.meta.dirname, 'preload.cjs');
/** CPU and idle seconds after which a test counts as hanging, if its usual times are unknown. */
const FIRST_LIMIT = { cpu: 120, idle: 240 };

let runs = 0;
/** Killed on exit: Ctrl+C does not reach their process groups, and a mutant may loop forever. */
const children = new Set();
process.on('exit', () => children.forEach(end));

/**
 * Runs `file` without mutants, and returns what it usually does:
 * - `start`: its `cpu` and `idle` seconds before the first test,
 * - `tests`: those that pass, each with `name`, `cpu`, `idle` and the mutants that it `reached`,
 * - `failures`: the names of the others.
 */
export async function observe(root, file) {
  const { start, tests, failures } = await run(root, file, { on: [], limitOf: () => FIRST_LIMIT });
  // Tests are selected by their own names, so those of one name in several suites count as one.
  const byName = new Map();
  for (const { name, cpu, idle, reached } of tests) {
    if (failures.includes(name)) continue;
    const test = byName.get(name) ?? { name, cpu: 0, idle: 0, reached: new Set(start.reached) };
    test.cpu += cpu;
    test.idle += idle;
    for (const id of reached) test.reached.add(id);
    byName.set(name, test);
  }
  return { file, start, tests: [...byName.values()], failures };
}

/**
 * Runs `tests` of an observed file with `mutants` on, up to the first failure. A test also fails
 * if it takes four times as long as usual. Returns the test that `failed`, if any, and the ids
 * of the mutants that were `reached`.
 */
export async function tryTests(root, usual, tests, mutants) {
  const named = (wanted) => tests.find(({ name }) => name === wanted);
  const result = await run(root, usual.file, {
    on: mutants.map(({ id }) => id),
    names: tests.map(({ name }) => name),
    limitOf(name) {
      const { cpu, idle } = named(name) ?? usual.start;
      return { cpu: 4 * cpu + 2, idle: 4 * idle + 10 };
    },
  });
  const reached = new Set([result.start, ...result.tests].flatMap((part) => part.reached));
  if (result.failures.length === 0) return { reached };
  return { reached, failed: named(result.failures[0]) ?? tests[0] };
}

async function run(root, file, { on, names, limitOf }) {
  const log = path.join(root, `target/log-${++runs}`);
  writeFileSync(log, '');
  const child = start(root, file, log, on, names);
  children.add(child);
  const failures = [];
  const runningTest = () => readLog(log).tests.at(-1)?.name;
  const isOverdue = watchFor(child.pid, runningTest, limitOf);
  const watch = setInterval(() => {
    if (!isOverdue()) return;
    failures.push(runningTest());
    end(child);
  }, 250);
  const lines = createInterface({ input: child.stdout }).on('line', (line) => {
    const name = FAILED.exec(line)?.[1].replace(/\\([\\#])/g, '$1');
    if (name === undefined) return;
    // The name may also be that of a subtest, a suite or the file.
    const isTest = readLog(log).tests.some((test) => test.name === name);
    failures.push(isTest ? name : runningTest());
    if (names !== undefined) end(child);
  });
  const closed = once(lines, 'close');
  const [status] = await once(child, 'exit');
  clearInterval(watch);
  end(child);
  children.delete(child);
  // A server that the test started may have left the process group and keep the pipe open.
  await Promise.race([closed, pause(500)]);
  lines.close();
  child.stdout.destroy();
  if (status !== 0 && failures.length === 0) failures.push(runningTest());
  const result = { ...readLog(log), failures };
  rmSync(log);
  return result;
}

function start(root, file, log, on, names = []) {
  const patterns = names.map((name) => `--test-name-pattern=^${RegExp.escape(name)}$`);
  // Optimising the HTTP parser of `fetch` would double the cost of a short run.
  return spawn(process.execPath, ['--liftoff-only', '--test-reporter=tap', ...patterns, file], {
    cwd: root,
    env: {
      ...process.env,
      MUTANTS_FILE: file,
      MUTANTS_LOG: log,
      MUTANTS_ON: on.join(),
      NODE_OPTIONS: `--require ${JSON.stringify(PRELOAD)}`,
      // Reading the certificates takes longer than the rest of Node's start.
      NODE_EXTRA_CA_CERTS: '',
      NODE_TEST_CONTEXT: undefined,
    },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  });
}

/** Kills a process and its process group. */
function end(child) {
  try {
    process.kill(-child.pid, 'SIGKILL');
  } catch {
    // All processes of the group have already exited.
  }
}

/** Parses the log of preload.cjs into the part before the first test, and a part for each test. */
function readLog(log) {
  const parts = [{ cpu: 0, idle: 0, reached: [] }];
  let before = { cpu: 0, seconds: 0 };
  for (const line of readFileSync(log, 'utf8').split('\n').slice(0, -1).map(JSON.parse)) {
    const part = parts.at(-1);
    if (typeof line === 'number') {
      part.reached.push(line);
      continue;
    }
    part.cpu = line.cpu - before.cpu;
    part.idle = Math.max(0, line.seconds - before.seconds - part.cpu);
    before = line;
    if (line.name !== undefined) parts.push({ name: line.name, cpu: 0, idle: 0, reached: [] });
  }
  return { start: parts[0], tests: parts.slice(1) };
}

/** Returns a function that checks whether the running test has exceeded its time limit. */
function watchFor(pid, runningTest, limitOf) {
  let name;
  let atStart = timesOf(pid);
  return () => {
    const now = timesOf(pid);
    if (now === undefined || atStart === undefined) return false;
    if (runningTest() !== name) {
      name = runningTest();
      atStart = now;
    }
    const limit = limitOf(name);
    return now.cpu - atStart.cpu > limit.cpu || now.idle - atStart.idle > limit.idle;
  };
}

/** Returns a main thread's CPU and idle clocks in seconds. Neither counts waiting for a core. */
function timesOf(pid) {
  try {
    const [ran, queued] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ').map(Number);
    return { cpu: ran / 1e9, idle: performance.now() / 1000 - (ran + queued) / 1e9 };
  } catch {
    return undefined;
  }
}
