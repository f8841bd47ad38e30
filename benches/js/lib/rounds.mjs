/**
 * Runs benchmark cases ("cells") in rounds. Each contestant gets a new process for each case and
 * round, so the JIT state of one cannot help or harm another. The order is reversed in each round,
 * so none is always first. A round runs all cases before the next round begins, so a minute of
 * noise affects only one of a case's ratios.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const run = promisify(execFile);

/**
 * Returns the cases to run: the ones that `--cells` matches, or else the ones in the documentation.
 * `--full` adds the cases with `isExtra`.
 */
export function chosen(cells, { pattern, extent }) {
  const hasExtras = extent === 'full' || !pattern.test('');
  return cells.filter(({ name, isExtra }) => pattern.test(name) && (hasExtras || !isExtra));
}

/**
 * Runs `cells` in `count` rounds, with the program `script` or the function `measure`. For each
 * case it returns an array of rounds, each with the measurements by contestant. A round that is
 * already in the journal under `part` is not run again.
 */
export async function runRounds({
  script,
  measure = (parameters, environment) => runNode(script, parameters, environment),
  cells,
  count,
  environment,
  onProgress,
  journal,
  part,
}) {
  const results = cells.map(() => []);
  for (let round = 0; round < count; round++) {
    for (const [at, cell] of cells.entries()) {
      onProgress(`round ${round + 1} of ${count}, cell ${at + 1} of ${cells.length}: ${cell.name}`);
      const what = [part, cell.name, cell.parameters, cell.contestants, round];
      const measured =
        journal?.find(what) ?? (await runCell(cell, round % 2 !== 0, measure, environment));
      cell.check?.(measured);
      journal?.add(what, measured);
      results[at].push(measured);
    }
  }
  onProgress('');
  return results;
}

async function runCell({ contestants, parameters }, isReversed, measure, environment) {
  const measured = {};
  for (const name of isReversed ? [...contestants].reverse() : contestants) {
    // 'NAME again' is a control, which runs the contestant NAME a second time.
    const who = name.replace(/ again$/, '');
    measured[name] = await measure({ ...parameters, who }, environment);
  }
  return measured;
}

/** Runs one case with a script in a new process, and returns the JSON that it prints. */
export async function runNode(script, parameters, environment, flags = []) {
  const { stdout } = await run(process.execPath, [...flags, script, JSON.stringify(parameters)], {
    env: { ...process.env, ...environment },
  });
  return JSON.parse(stdout);
}
