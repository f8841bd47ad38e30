/** Runs the suite against one cache. Each run is a new process, because the suite keeps state. */
import { fork } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

import { startClock } from './clock.mjs';
import { inTarget, startOrigin } from './origin.mjs';
import { score } from './suite.mjs';

const CLIENT = fileURLToPath(new URL('../client.mjs', import.meta.url));

/**
 * Runs the suite against the cache in contestants/NAME.mjs, and resolves with its score. The
 * results are saved in target/http-conformance/NAME.json.
 */
export async function runContestant(name) {
  const { edition, results } = await ask(name);
  return keep(name, score(edition, results), results);
}

/** Saves a score for the report, and returns it. */
export async function keep(name, scored, results) {
  await mkdir(inTarget(), { recursive: true });
  const text = JSON.stringify({ name, ...scored, results }, undefined, 2);
  await writeFile(inTarget(`${name}.json`), `${text}\n`);
  return scored;
}

async function ask(name) {
  const clock = startClock(inTarget(`${name}.clock`));
  const origin = await startOrigin(clock);
  try {
    return await new Promise((resolve, reject) => {
      const env = { ...process.env, ...clock };
      const child = fork(CLIENT, [name, origin.url], { env });
      let answer;
      child.once('message', (message) => {
        answer = message;
      });
      child.once('error', reject);
      child.once('exit', (code, signal) => {
        if (answer !== undefined && code === 0) resolve(answer);
        else reject(new Error(`the run of ${name} ended with ${code ?? signal}`));
      });
    });
  } finally {
    await origin.stop();
  }
}
