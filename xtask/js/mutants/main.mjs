/**
 * Mutation testing: changes src/ts in one small way at a time, and lists the changes that no test
 * notices. README.md has the options. The exit code is 1 if a mutant is left, and 2 on an error.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';

import { copyWith } from './copy.mjs';
import { findAgain, findMutants } from './find.mjs';
import { kill } from './kill.mjs';
import { inParallel } from './parallel.mjs';
import { observe } from './test-file.mjs';

const OPTIONS = {
  count: { type: 'string' },
  seed: { type: 'string', default: '1' },
  source: { type: 'string' },
  changed: { type: 'string' },
  keys: { type: 'string' },
  tests: { type: 'string', default: '^tests/(js|adapters/(route|response)-cache)/' },
  list: { type: 'boolean' },
};
const SAMPLE = 100;
/** Tests that need a release, or run the package where no switch can be set. */
const LEFT_OUT = /-packed\.|chromium|workerd|pgbouncer|node_modules/;

const root = path.resolve(import.meta.dirname, '../../..');
const nameOf = ({ file, line, change, code }) => `src/ts/${file}:${line} ${change}: ${code}`;

try {
  process.exitCode = await main(parseArgs({ options: OPTIONS }).values);
} catch (error) {
  console.error(`${error.message}\nSee xtask/js/mutants/README.md.`);
  process.exitCode = 2;
}

async function main(options) {
  const all = findMutants(root);
  const chosen = options.keys === undefined ? draw(all, options) : listed(all, options.keys);
  const mutants = [...new Set(chosen)].sort((one, other) => one.id - other.id);
  if (mutants.length === 0) throw new Error('These options select no mutant.');
  if (options.list) {
    for (const mutant of mutants) console.log(`${nameOf(mutant)}\n  mutant: ${mutant.key}`);
    return 0;
  }
  const files = testFiles(new RegExp(options.tests));
  if (files.length === 0) throw new Error(`No test file matches --tests ${options.tests}.`);
  if (process.platform !== 'linux') throw new Error('Mutants run only on Linux.');
  if (!existsSync(path.join(root, 'target/wasm'))) throw new Error('Run `cargo xtask build`.');

  // Without this variable, tests would compile the server in the copy.
  const target = path.resolve(root, process.env.CARGO_TARGET_DIR ?? 'target');
  process.env.TIDECACHE_NODE ??= path.join(target, 'debug/tidecache-node');

  mkdirSync(path.join(root, 'target/mutants'), { recursive: true });
  const copy = mkdtempSync(path.join(root, 'target/mutants/copy-'));
  process.on('exit', () => rmSync(copy, { recursive: true, force: true, maxRetries: 3 }));
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(2));
  const left = await tryMutants(copy, mutants, all, files);
  console.log(`${mutants.length - left} of ${mutants.length} killed`);
  return left > 0 ? 1 : 0;
}

/** Orders by a hash of the key, so that a seed draws nearly the same mutants after an edit. */
function draw(all, { count, seed, source, changed }) {
  const usualCount = (source ?? changed) === undefined ? SAMPLE : Infinity;
  const wanted = Number(count ?? usualCount);
  if (!(wanted >= 1)) throw new Error(`--count has to be a positive number, not ${count}.`);
  const pattern = new RegExp(source ?? '');
  const files = changed === undefined ? undefined : changedSince(changed);
  const rankOf = ({ key }) => createHash('sha256').update(`${seed}${key}`).digest().readUInt32BE();
  const candidates = all.filter(({ key, file }) => pattern.test(key) && (files?.has(file) ?? true));
  if (wanted < candidates.length) {
    console.log(`drawing ${wanted} of ${candidates.length} mutants with --seed ${seed}`);
  }
  return candidates
    .map((mutant) => [rankOf(mutant), mutant])
    .sort(([one], [other]) => one - other)
    .slice(0, wanted)
    .map(([, mutant]) => mutant);
}

/** Returns the files below src/ts that differ from `commit`, or are new. */
function changedSince(commit) {
  const git = (...words) =>
    execFileSync('git', words, { cwd: path.join(root, 'src/ts'), encoding: 'utf8' }).split('\n');
  const edited = git('diff', '--name-only', '--relative', commit, '--');
  return new Set([...edited, ...git('ls-files', '--others', '--exclude-standard')]);
}

/** Returns the mutants on the lines `mutant: KEY` of a file. */
function listed(all, file) {
  const lines = readFileSync(file, 'utf8').matchAll(/^\s*mutant: (.*?)\s*$/gm);
  return [...lines].flatMap(([, key]) => {
    const mutant = findAgain(all, key);
    if (mutant === undefined) console.log(`gone       ${key}`);
    return mutant ?? [];
  });
}

function testFiles(pattern) {
  return readdirSync(path.join(root, 'tests'), { recursive: true })
    .map((name) => `tests/${name}`)
    .filter((file) => file.endsWith('.test.mjs') && !LEFT_OUT.test(file) && pattern.test(file));
}

/** Prints the result for each mutant, and returns how many are left. */
async function tryMutants(copy, mutants, all, files) {
  // The other mutants in these source files show which tests cover them.
  const sources = new Set(mutants.map(({ file }) => file));
  const switched = all.filter(({ file }) => sources.has(file));
  copyWith(root, copy, switched);
  const observed = [];
  await inParallel(files, async (file) => {
    const usual = await observe(copy, file);
    for (const name of new Set(usual.failures)) {
      console.log(`fails without a mutant: ${file}: ${name ?? 'before its first test'}`);
    }
    observed.push(usual);
  });
  const onKill = (mutant) => console.log(`killed     ${nameOf(mutant)}\n  by ${mutant.killer}`);
  await kill({ root: copy, mutants, all: switched, observed, onKill });
  const left = mutants.filter(({ killer }) => killer === undefined);
  for (const mutant of left) {
    const result = mutant.reachedBy > 0 ? 'survived ' : 'unreached';
    console.log(`${result}  ${nameOf(mutant)}\n  mutant: ${mutant.key}`);
  }
  return left.length;
}
