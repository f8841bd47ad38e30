/**
 * Keeps the runtime compatibility table in step with the tests. Each test is a row of
 * docs/data/runtimes.csv, which docs/runtimes.md summarizes.
 *
 * Each test file owns the rows of one suite and compares them with the tests that ran, so the
 * documents cannot claim more. Versions are not compared, since machines have different browsers.
 * `BLESS=1` rewrites the documents, under a lock because two test files may finish concurrently.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { after, test } from 'node:test';

import { longer } from '../random.mjs';
import { inRoot } from './project.mjs';

const PAGE = inRoot('docs/runtimes.md');
const LOCK = inRoot('target/package-tests.lock');
const COLUMNS = ['suite', 'runtime', 'version', 'loaded by'];
export const WEBKIT = "WebKitGTK (Safari's engine on Linux, not Safari)";
/** The columns of the page's matrix, and the order of its first rows. Bundlers follow. */
const ENTRIES = ['tidecache', 'persist, channel', 'http', 'cluster'];
const RUNTIMES = ['Node', 'Deno', 'Bun', 'Chromium', 'Firefox', WEBKIT, 'workerd', 'miniflare'];

/**
 * Returns a function that registers one row, `{ runtime, version, by }`, and its test, whose title
 * is `name` if that is set. A row with `isRepeat` repeats another with a different tool, and runs
 * only in `cargo xtask soak seeds` and with `BLESS`.
 */
export function matrix(suite) {
  const rows = [];
  let open = 0;
  after(() => {
    // Skip the comparison if a row has failed, or was filtered out by --test-name-pattern.
    if (open === 0) checkSuite(suite, rows);
  });
  return ({ runtime, version, by, name, isRepeat }, check) => {
    rows.push([suite, runtime, version, plain(by)]);
    if (isRepeat && longer(process.env.BLESS === undefined, false)) return;
    open++;
    test(name ?? `${runtime} ${version} runs the package by ${plain(by)}`, async (context) => {
      await check(context);
      open--;
    });
  };
}

/** Compares a suite's rows with the CSV file, and the page's matrix with that whole file. */
export function checkSuite(suite, rows) {
  const listed = () => readData('runtimes').slice(1);
  const withoutVersion = (all) => all.map((row) => row.toSpliced(2, 1).join(' | ')).sort();
  keep(
    'docs/data/runtimes.csv',
    () => [listed().filter(([name]) => name === suite), rows].map(withoutVersion),
    () => {
      const all = [...listed().filter(([name]) => name !== suite), ...rows];
      writeData('runtimes', [COLUMNS, ...all.sort(([a], [b]) => a.localeCompare(b, 'en'))]);
    },
  );
  checkBlock('matrix', () => `\n\n${matrixOf(listed())}\n\n`);
}

/** Compares a table with docs/data/NAME.csv. */
export function checkData(name, columns, rows) {
  const all = [columns, ...rows].map((row) => row.map(plain));
  keep(
    `docs/data/${name}.csv`,
    () => [readData(name), all],
    () => writeData(name, all),
  );
}

/** Compares the result of `textOf` with the page's text between the HTML comments for `block`. */
export function checkBlock(block, textOf) {
  const place = new RegExp(
    `(?<=<!-- ${block}: written by the tests -->)[^]*(?=<!-- /${block} -->)`,
  );
  const page = () => readFileSync(PAGE, 'utf8');
  keep(
    `the block ${block} of docs/runtimes.md`,
    () => [place.exec(page())?.[0], textOf()],
    () => writeFileSync(PAGE, page().replace(place, textOf)),
  );
}

/** Asserts that the two values of `pair()` are equal, or with `BLESS` calls `write`. */
function keep(what, pair, write) {
  // The documents describe our own build, not another tarball.
  if (process.env.TIDECACHE_TARBALL !== undefined) return;
  if (process.env.BLESS !== undefined) return locked(write);
  const [listed, found] = pair();
  const both = JSON.stringify({ listed, found }, null, 1);
  assert.deepEqual(listed, found, `${what} differs; BLESS=1 writes it\n${both}`);
}

function matrixOf(rows) {
  const entryOf = ([suite, , , by]) =>
    suite === 'outlive' || by.includes('persist')
      ? ENTRIES[1]
      : (ENTRIES.find((entry) => suite.startsWith(entry)) ?? ENTRIES[0]);
  const runtimes = new Set([...RUNTIMES, ...rows.map(([, runtime]) => runtime)]);
  const lines = [...runtimes].map((runtime) => {
    const own = rows.filter((row) => row[1] === runtime);
    const versions = [...new Set(own.map((row) => row[2]))].join(', ');
    const tested = own.map(entryOf);
    return [runtime, versions, ...ENTRIES.map((entry) => (tested.includes(entry) ? 'yes' : ''))];
  });
  const line = (cells) => `| ${cells.join(' | ')} |`;
  const head = ['Runtime or bundler', 'Versions', ...ENTRIES];
  return [line(head), `|${'---|'.repeat(head.length)}`, ...lines.map(line)].join('\n');
}

const plain = (text) => text.replaceAll('`', '');
const dataFile = (name) => inRoot(`docs/data/${name}.csv`);

/** Parses a CSV file whose fields contain no quotation marks or line breaks. */
function readData(name) {
  const lines = readFileSync(dataFile(name), 'utf8').trim().split('\n');
  const fieldsOf = (line) => [...`${line},`.matchAll(/(?:"([^"]*)"|([^,]*)),/g)];
  return lines.map((line) => fieldsOf(line).map(([, quoted, bare]) => quoted ?? bare));
}

function writeData(name, rows) {
  const field = (text) => (text.includes(',') ? `"${text}"` : text);
  writeFileSync(dataFile(name), rows.map((row) => `${row.map(field).join()}\n`).join(''));
}

/** Runs `change` under a lock file. A lock that is older than ten seconds is removed as stale. */
function locked(change) {
  const pause = new Int32Array(new SharedArrayBuffer(4));
  for (;;) {
    try {
      closeSync(openSync(LOCK, 'wx'));
      break;
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
      const held = statSync(LOCK, { throwIfNoEntry: false });
      if (held !== undefined && Date.now() - held.mtimeMs > 10_000) rmSync(LOCK, { force: true });
      Atomics.wait(pause, 0, 0, 10);
    }
  }
  try {
    change();
  } finally {
    rmSync(LOCK, { force: true });
  }
}
