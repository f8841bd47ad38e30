/**
 * Runs all programs with a project's package, and sends each result to the parent. This is a
 * separate process, because a program that fails leaves its resources open.
 */
import { programs, writeProgram } from './programs.mjs';

/** How many programs run concurrently. Some of them mostly wait. */
const AT_ONCE = 4;

process.setSourceMapsEnabled(true);
// Keep the process alive. Some programs wait for a cache's timer, and those are unref'd.
setInterval(() => undefined, 60_000);

const [, , project] = process.argv;

// All are compiled first: that blocks the event loop, and a running program's timeouts would pass.
const compiled = programs().map((program) => ({ ...program, url: writeProgram(project, program) }));

async function run(program) {
  const end = import(program.url).then(
    () => undefined,
    (reason) => reason?.stack ?? String(reason),
  );
  process.send({ name: program.name, error: await end });
}

/**
 * These run first, one at a time. `slim` initializes the slim entries, which other programs need.
 * `required` uses `require` on modules that must not be imported at the same time.
 */
const ALONE = ['slim', 'required'];

const waiting = compiled.filter(({ name }) => !ALONE.includes(name));
for (const name of ALONE) {
  await run(compiled.find((program) => program.name === name));
}
const work = async () => {
  while (waiting.length > 0) {
    await run(waiting.shift());
  }
};
await Promise.all(Array.from({ length: AT_ONCE }, work));
process.send({}, () => process.exit());
