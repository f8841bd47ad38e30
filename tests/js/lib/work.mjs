/**
 * Measures work by counting how often the blocks of the package's code run, instead of timing it.
 * V8 counts only in unoptimized code that was compiled after coverage started, so import this file
 * before the package.
 */
import { Session } from 'node:inspector';
import v8 from 'node:v8';

v8.setFlagsFromString('--no-opt');
v8.setFlagsFromString('--no-maglev');

const session = new Session();
session.connect();
ask('enable');
ask('startPreciseCoverage', { callCount: true, detailed: true });

function ask(method, params) {
  let answer;
  session.post(`Profiler.${method}`, params, (error, result) => {
    if (error) throw new Error(error.message);
    answer = result;
  });
  return answer;
}

/** Returns how many blocks of the package's code have run since the last time. */
function takeCount() {
  const files = ask('takePreciseCoverage').result.filter(({ url }) => url.includes('tidecache'));
  const blocks = files.flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges));
  return blocks.reduce((sum, { count }) => sum + count, 0);
}

/**
 * Resolves with the factor by which the work of `call` grows if `size` grows tenfold. `call` gets
 * the result of `make`, and the size.
 */
export async function growth(size, make, call) {
  const counts = [];
  for (const each of [size, 10 * size]) {
    const made = await make(each);
    takeCount();
    await call(made, each);
    counts.push(takeCount());
  }
  return counts[1] / counts[0];
}
