/** Formats the transcript that the examples print. */

const start = performance.now();

/** Prints the title of a section and the code that it demonstrates. */
export function begin(title, code) {
  console.log(`\n== ${title} ==\n${code}\n`);
}

/** Prints one line: the elapsed time, the call, its result, and an optional remark. */
export function say(call, outcome, remark = '') {
  const seconds = ((performance.now() - start) / 1000).toFixed(2).padStart(6);
  console.log(`${seconds} s  ${call.padEnd(28)} ${outcome.padEnd(24)} ${remark}`.trimEnd());
}

/** Returns a value as JSON. */
export const shown = (value) => (value === undefined ? 'undefined' : JSON.stringify(value));
