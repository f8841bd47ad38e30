/** Tells reads from other rows, in a log with a column of methods or of a cache's commands. */

/**
 * What is needed of a column of columns.mjs.
 * @typedef {{ at: number, words: string, kind: string, cells: string[], distinct: number }} Column
 */
/**
 * A value of the column, and whether its rows count as reads.
 * @typedef {{ name: string, isRead: boolean }} Operation
 */

const READS = 'GET|HEAD|GETS|GETEX|GATS?|MGET|HGET|HMGET|HGETALL|READ|LOOKUP|SELECT';
const OTHERS =
  'POST|PUT|DELETE|PATCH|OPTIONS|CONNECT|TRACE|PURGE|[MH]?SET|P?SETEX|SETNX|ADD|REPLACE|CAS|' +
  'APPEND|PREPEND|H?DEL|UNLINK|REMOVE|(IN|DE)CR(BY)?|P?EXPIRE|TOUCH|WRITE|INSERT|UPDATE';
/** Matches a known operation. The monitor of Redis quotes it. */
export const OPERATION = new RegExp(`^"?(${READS}|${OTHERS})"?$`, 'i');
/** A row without an operation is a read. */
const READ = new RegExp(`^(${READS}|-?)$`);
/** The names of columns that have operations, whatever their values are. */
const NAMED = /(^|_)(op|opcode|operation|cmd|command|verb|rw)(_(type|name|code))?$|^method$/;
/** The names of columns that say yes or no to a read or a write. */
const FLAG = /^is_?(read|write)$|^write$/;
/** A verb in an application's own name of a write, such as `cache.set` or `PutObject`. */
const WRITE_VERB = /^(set|put|store|save|write|del|delete|remove|invalidate|insert|update)$/i;
/** A column with more values is offered in part. */
const OFFERED_MAX = 40;

/** @param {string} method */
export const isHttpRead = (method) => method === 'GET' || method === 'HEAD';

/**
 * Finds the column with the operation of each row.
 * @param {readonly Column[]} columns all but the key
 */
export function operationsAmong(columns) {
  const few = columns.filter(({ distinct }) => distinct > 0 && distinct <= OFFERED_MAX);
  const isLetters = (/** @type {Column} */ { cells, distinct }) =>
    distinct > 1 && cells.every((cell) => /^[rw]$/i.test(cell));
  const hasVerbs = (/** @type {Column} */ { cells }) =>
    cells.some((cell) => /^(get|set|read|write)$/i.test(cell)) ||
    new Set(cells.filter((cell) => OPERATION.test(cell))).size > 1;
  return (
    columns.find(({ kind }) => kind === 'method') ??
    few.find(({ words }) => NAMED.test(words)) ??
    few.find((column) => hasVerbs(column) || isLetters(column)) ??
    few.find(({ words, distinct }) => distinct > 1 && FLAG.test(words)) ??
    few.find(({ cells, distinct }) => distinct > 1 && cells.some(mayNameWrite))
  );
}

/** @param {string} cell */
const mayNameWrite = (cell) =>
  /^[\w.:-]+$/.test(cell) &&
  cell.split(/[_.:-]|(?<=[a-z])(?=[A-Z])/).some((word) => WRITE_VERB.test(word));

/** Decides which rows are reads, and remembers the operations that it has seen. */
export class ReadFilter {
  /** @type {Map<string, boolean>} */
  #seen = new Map();
  #chosen;
  /** Unknown operations count if the sample has no known read, since nothing would be left. */
  #countsUnknown;

  /**
   * @param {Column} column
   * @param {readonly string[] | undefined} chosen the operations that the user counts as reads
   */
  constructor(column, chosen) {
    this.#chosen = chosen;
    this.#countsUnknown = !column.cells.some((cell) => READ.test(nameOf(cell)));
  }

  /**
   * Notes the operation of a row, and returns whether the row is a read.
   * @param {string} cell
   */
  admit(cell) {
    const name = nameOf(cell);
    const isRead = this.#seen.get(name) ?? this.#isRead(name);
    if (this.#seen.size < OFFERED_MAX && name !== '') this.#seen.set(name, isRead);
    return isRead;
  }

  /** @returns {Operation[]} */
  get operations() {
    return Array.from(this.#seen, ([name, isRead]) => ({ name, isRead }));
  }

  /** A sentence, if there were operations of which it is not known whether they read. */
  get doubts() {
    const unknown = [...this.#seen.keys()].filter((name) => !OPERATION.test(name));
    if (unknown.length === 0 || this.#chosen !== undefined) return [];
    const names = unknown.slice(0, 5).map((name) => JSON.stringify(name.slice(0, 40)));
    const taken = this.#countsUnknown ? 'count as reads' : 'are skipped';
    return [
      `Unknown operations ${taken}, as a guess: ${names.join(', ')}. If that is wrong, choose ` +
        'the operations that count as reads.',
    ];
  }

  /** @param {string} name */
  #isRead(name) {
    if (this.#chosen !== undefined) return name === '' || this.#chosen.includes(name);
    return READ.test(name) || (this.#countsUnknown && !OPERATION.test(name));
  }
}

/** @param {string} cell */
const nameOf = (cell) => cell.replace(/^-$|"/g, '').toUpperCase();
