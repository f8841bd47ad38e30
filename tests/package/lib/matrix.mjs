/**
 * Tests that are also the rows of docs/runtimes.md.
 *
 * Each test file owns one block of that file, between markers, and compares it with what ran, so
 * the table cannot say more than that. Versions are not compared: machines have other browsers.
 * `BLESS=1` writes the blocks; two files may end at once, so a lock keeps their changes apart.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { after, test } from 'node:test';

import { inRoot } from './project.mjs';

const FILE = inRoot('docs/runtimes.md');
const LOCK = inRoot('target/package-tests.lock');
const COLUMNS = ['Runtime', 'Version', 'The package comes by', 'Result'];

/**
 * Returns a function that registers one row: `{ runtime, version, by }` and the test behind it.
 * Rows stand in the order of their registration.
 */
export function matrix(block) {
  const rows = [];
  after(() => {
    // A row that failed has said so, and one that did not run (--test-name-pattern) says nothing.
    if (rows.every(({ result }) => result !== undefined))
      checkBlock(block, table(COLUMNS, cells()));
  });
  const cells = () =>
    rows.map(({ runtime, version, by, result }) => [runtime, version, by, result]);
  return ({ runtime, version, by }, check) => {
    const row = { runtime, version, by, result: undefined };
    rows.push(row);
    test(`${runtime} ${version} runs the package by ${by.replaceAll('`', '')}`, async (context) => {
      await check(context);
      row.result = 'passes';
    });
  };
}

/** Returns a Markdown table, its columns padded as prettier does. */
export function table(columns, rows) {
  const lines = [columns, ...rows];
  const widths = columns.map((_, at) => Math.max(3, ...lines.map((cells) => cells[at].length)));
  const line = (cells) => `| ${cells.map((cell, at) => cell.padEnd(widths[at])).join(' | ')} |`;
  const rule = `| ${widths.map((width) => '-'.repeat(width)).join(' | ')} |`;
  return [line(columns), rule, ...rows.map(line)].join('\n');
}

/** Compares a table with that of `block` in docs/runtimes.md, which is about our own build. */
export function checkBlock(block, text) {
  if (process.env.TIDECACHE_TARBALL !== undefined) return;
  if (process.env.BLESS !== undefined) {
    locked(() => {
      const [before, , behind] = around(block);
      writeFileSync(FILE, `${before}\n\n${text}\n\n${behind}`);
    });
    return;
  }
  const remedy = `the block ${block} of docs/runtimes.md differs; BLESS=1 writes it`;
  const [listed, found] = [around(block)[1], text].map(rowsOf);
  const differing = [
    ...listed.filter((row) => !found.includes(row)).map((row) => `- ${row}`),
    ...found.filter((row) => !listed.includes(row)).map((row) => `+ ${row}`),
  ];
  assert.ok(differing.length === 0, `${remedy}\n${differing.join('\n')}`);
}

/** Returns what stands before a block, in it, and behind it. */
function around(block) {
  const [begin, end] = [`<!-- ${block}: written by the tests -->`, `<!-- /${block} -->`];
  const text = readFileSync(FILE, 'utf8');
  const [from, to] = [text.indexOf(begin) + begin.length, text.indexOf(end)];
  if (!text.includes(begin) || to < from) throw new Error(`docs/runtimes.md has no block ${block}`);
  return [text.slice(0, from), text.slice(from, to), text.slice(to)];
}

/** Returns the rows of a table without its padding and its column of versions. */
function rowsOf(text) {
  const lines = text.trim().split('\n');
  const [head, , ...rows] = lines.map((line) => line.split('|').map((cell) => cell.trim()));
  return [head, ...rows].map((cells) => cells.filter((_, at) => head[at] !== 'Version').join('|'));
}

/** Runs `change` while no other process does. A lock that was left behind counts for nothing. */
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
