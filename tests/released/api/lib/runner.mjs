/**
 * Runs all programs with the package of a project, and sends what came of each: a process of its
 * own, since a program that fails leaves open what it would have closed.
 */
import { programs, writeProgram } from './programs.mjs';

/** Some of them mostly wait. */
const AT_ONCE = 4;

process.setSourceMapsEnabled(true);
// No timer of a cache keeps a process alive, and some programs wait for one.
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
 * One gives the entries without a module theirs, which others need; the other requires what may not
 * be imported at the same moment.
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
