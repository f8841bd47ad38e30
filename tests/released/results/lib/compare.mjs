/**
 * Runs one random program on a release and on today's build, and compares what callers get.
 *
 * A program is plain data: `{ steps, ...setUp }`. A run of it gives a transcript: an object with one
 * result under each name. `RELEASE=0.2.0` compares with another release, and `TODAY=0.3.0` puts a
 * release in the place of today's build.
 */
import assert from 'node:assert/strict';
import { inspect, isDeepStrictEqual } from 'node:util';

import { loadReleased, loadToday } from '../../../lib/releases/releases.mjs';

/** The release that today's build is compared with. */
export const RELEASE = process.env.RELEASE ?? '0.11.0';

const { TODAY } = process.env;

/** Imports an entry of the build that is tested, such as `index`. */
export const loadTested = (entry) => (TODAY ? loadReleased(TODAY, entry) : loadToday(entry));

const show = (value) => inspect(value, { depth: 9, compact: 9, breakLength: Infinity });

/** Returns a line for each result that differs in two transcripts. */
export function differences(expected, actual) {
  return [...new Set([...Object.keys(expected), ...Object.keys(actual)])]
    .filter((name) => !isDeepStrictEqual(expected[name], actual[name]))
    .map((name) => `${name}: was ${show(expected[name])}, is ${show(actual[name])}`);
}

/** Shrinks a failing program: removes each step that is not needed to reproduce `difference`. */
export async function shrink(program, compare, difference) {
  const name = difference.slice(0, difference.indexOf(':') + 1);
  let small = program;
  for (let at = small.steps.length - 1; at >= 0; at--) {
    const shorter = { ...small, steps: small.steps.toSpliced(at, 1) };
    small = (await compare(shorter)).some((one) => one.startsWith(name)) ? shorter : small;
  }
  return small;
}

/** Returns a program and its differences as text. */
export function report({ steps, ...setUp }, found) {
  return [show(setUp), ...steps.map((step) => `  ${show(step)}`), ...found].join('\n');
}

/** Fails, with a short program, if `compare(program)` resolves with any {@link differences}. */
export async function assertSame(release, program, compare) {
  const found = await compare(program);
  if (found.length > 0) {
    const small = await shrink(program, compare, found[0]);
    const left = await compare(small);
    // A race may not show again.
    const text = left.length > 0 ? report(small, left) : report(program, found);
    assert.fail(`${TODAY ?? 'this build'} differs from ${release} in\n${text}`);
  }
}

/** Returns an object with some of these properties, each with one of its values. */
export function someOf(random, chance, choices) {
  const some = Object.entries(choices).filter(() => random.happens(chance));
  return Object.fromEntries(some.map(([name, values]) => [name, random.pick(values)]));
}
