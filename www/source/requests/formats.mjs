/**
 * Detects the format of a request log from its first lines, and returns a parser for all its lines.
 *
 * It supports the access logs of servers, load balancers and frameworks, the tables of tables.mjs,
 * and one key per line. Anything else throws, because hit ratios computed from the wrong column
 * would look plausible.
 */
import {
  BARE_REQUEST,
  columnCalled,
  columnsOf,
  detailsOf,
  isEmpty,
  kindOf,
  likelyKey,
  QUOTED_REQUEST,
  READS,
} from './columns.mjs';
import {
  betweenBlanks,
  extended,
  fieldsOf,
  jsonLines,
  separated,
  unquoted,
  wholeLines,
} from './tables.mjs';

/** @typedef {import('./columns.mjs').Column} Column */
/** @typedef {import('./tables.mjs').Table} Table */
/**
 * A parsed request, or the reason why a line is skipped.
 * @typedef {{ key: string, size?: string | undefined } | 'writes' | 'others'} Asked
 */
/**
 * A column that the user can choose as the key.
 * @typedef {{ value: string, label: string }} Choice
 */
/**
 * A detected log format and its parser.
 * @typedef {object} Format
 * @property {string} name the name of the format
 * @property {string} key a description of what is used as the key
 * @property {Choice[]} columns
 * @property {boolean} [isGuess] whether other columns are plausible keys too
 * @property {(lines: readonly string[], isLast: boolean) => Asked[]} read
 */

const TOTAL =
  /^((grand |sub)?totals?|sum|summe|gesamt\p{L}*|totaal|totale|合計|合计)( \p{L}+)?:?$/iu;
const PICK = 'Name the column with the key, or its number (--key on the command line)';

/** Thrown if a log cannot be read. `columns` lists the columns that can be chosen as the key. */
export class UnknownLog extends Error {
  /**
   * @param {string} message
   * @param {Choice[]} columns
   */
  constructor(message, columns = []) {
    super(message);
    this.columns = columns;
  }
}

/**
 * Detects the format of a log. `wanted` is the key column's number (from 1) or name, or `line`.
 * @param {readonly string[]} sample the first lines of the log
 * @param {string | undefined} wanted
 * @returns {Promise<Format>}
 */
export async function formatOf(sample, wanted) {
  const shareOf = (/** @type {(line: string) => boolean} */ is) =>
    sample.filter(is).length / sample.length;
  if (wanted === 'line') {
    const read = (/** @type {readonly string[]} */ lines) =>
      lines.map((line) => ({ key: unquoted(line) }));
    return { name: 'a key a line', key: 'the whole line', columns: [], read };
  }
  const heading = sample.find((line) => /^#fields:/i.test(line));
  if (heading !== undefined) return ofTable(extended(heading), sample, wanted);
  const quoted = shareOf((line) => QUOTED_REQUEST.test(line));
  const objects = shareOf((line) => fieldsOf(line).size > 0);
  if (objects > 0.25 && objects >= quoted) return ofTable(jsonLines(sample), sample, wanted);
  if (/^\s*(\[\s*)?\{\s*("|$)|^\s*\[\s*$/.test(sample[0] ?? '')) {
    throw new UnknownLog(
      "it is one JSON document; use one object per line, as from `jq -c '.[]'`, or for a " +
        "HAR file `jq -c '.log.entries[]'`",
    );
  }
  const table = await separated(sample);
  // User agents contain commas, so an access log only counts as CSV if it has a header row.
  const isTable = table !== undefined && (wanted !== undefined || table.names.length > 0);
  if (!isTable && wanted === undefined && quoted > 0.1) return accessLog(QUOTED_REQUEST);
  if (table !== undefined) return ofTable(table, sample, wanted);
  if (wanted === undefined && shareOf((line) => BARE_REQUEST.test(line)) > 0.1) {
    return accessLog(BARE_REQUEST);
  }
  if (shareOf((line) => /^\s*-?[\d.]+(\s+-?[\d.]+)+\s*$/.test(line)) > 0.8) {
    return ofTable(betweenBlanks(sample), sample, wanted);
  }
  // Keys may contain spaces, but unlike log messages they have no timestamps, and some repeat.
  const isText =
    shareOf((line) => /\S\s+\S/.test(line)) > 0.5 &&
    (shareOf((line) => /\d\d:\d\d:\d\d|\b1\d{9}/.test(line)) > 0.5 ||
      (sample.length >= 100 && new Set(sample).size === sample.length));
  if (!isText) return ofTable(wholeLines(sample), sample, wanted);
  const words = betweenBlanks(sample);
  if (wanted !== undefined) return ofTable({ ...words, names: [], above: 0 }, sample, wanted);
  throw new UnknownLog(
    'its lines are no access log, CSV or JSON, and no keys either. Pass the number of the word ' +
      'that is the key, or `line` for whole lines (--key on the command line)',
    choicesOf(columnsOf(words.rowsOf(sample, true), words.count)),
  );
}

/**
 * @param {RegExp} request
 * @returns {Format}
 */
function accessLog(request) {
  /** @type {(line: string) => Asked} */
  const askedBy = (line) => {
    const [, method = '', key, size] = request.exec(line) ?? [];
    if (key === undefined) return 'others';
    return READS.test(method) ? { key, size } : 'writes';
  };
  const key = 'the address of each GET and HEAD';
  return { name: 'an access log', key, columns: [], read: (lines) => lines.map(askedBy) };
}

/**
 * @param {Table} table
 * @param {readonly string[]} sample
 * @param {string | undefined} wanted
 * @returns {Format}
 */
function ofTable(table, sample, wanted) {
  const { format, names, count } = table;
  const columns = columnsOf(table.rowsOf(sample, true).slice(table.above), count, names);
  const choices = choicesOf(columns);
  const isEmptyTable = columns.every(({ cells }) => cells.length === 0);
  const likely =
    count === 1 || isEmptyTable ? { key: columns[0], isGuess: false } : likelyKey(columns);
  const key = wanted === undefined ? likely.key : columnCalled(columns, wanted);
  if (key === undefined) {
    const all = columns.map(({ at, name }) => name || at + 1).join(', ');
    const cause = wanted === undefined ? 'looks like addresses or keys' : `is called ${wanted}`;
    throw new UnknownLog(`no column ${cause}; there are ${all}. ${PICK}`, choices);
  }
  const details = detailsOf(columns, key);
  // If the user chose a column, do not append the query, except in the W3C format, whose path
  // column never includes it.
  const query = wanted === undefined || key.name === 'cs-uri-stem' ? details.query : undefined;
  const askedBy = rowReader(table, key, { ...details, query });
  const column = `column ${key.at + 1}${key.name === '' ? '' : `, ${key.name}`}`;
  const taken = { 'JSON lines': `the field ${key.name}`, 'a key a line': 'the whole line' }[format];
  let place = 0;
  return {
    name: format,
    key: `${taken ?? column}${query === undefined ? '' : ' with its query'}`,
    columns: count > 1 ? choices : [],
    isGuess: wanted === undefined && likely.isGuess,
    read: (lines, isLast) =>
      table.rowsOf(lines, isLast).map((row) => (place++ < table.above ? 'others' : askedBy(row))),
  };
}

/**
 * @param {Table} table
 * @param {Column} key
 * @param {Record<'method' | 'query' | 'size', Column | undefined>} details
 * @returns {(row: import('./columns.mjs').Row) => Asked}
 */
function rowReader({ names, count }, key, { method, query, size }) {
  const hasRequests = key.kind === 'address' && key.cells.some((cell) => requestIn(cell));
  const mayBeTotal = count > 1 || key.kind !== 'text' || names.length > 0;
  return (row) => {
    const of = (/** @type {Column | undefined} */ column) => row[column?.at ?? -1] ?? '';
    const cell = of(key);
    // Concatenated files repeat their header row, and reports end with totals and notes.
    const isNames = cell === key.name && names.every((name, at) => row[at] === name);
    const isTotal = mayBeTotal && TOTAL.test(row.find((one) => one !== '') ?? '');
    const isNote =
      count > 1 && row.filter((one) => one !== '').length === 1 && row.length !== count;
    const isOdd =
      key.kind === 'address' &&
      kindOf(cell) !== 'address' &&
      (hasRequests || row.length !== count || /\s/.test(cell));
    if (isEmpty(cell) || isNames || isTotal || isNote || isOdd) return 'others';
    const [, said = of(method), address = cell, bytes] = (hasRequests && requestIn(cell)) || [];
    if (!READS.test(said)) return 'writes';
    const asked = isEmpty(of(query)) ? '' : `?${of(query).replace(/^\?/, '')}`;
    return { key: address + asked, size: of(size) || bytes };
  };
}

/** @param {string} cell */
const requestIn = (cell) => QUOTED_REQUEST.exec(cell) ?? BARE_REQUEST.exec(cell);

/**
 * @param {readonly Column[]} columns
 * @returns {Choice[]}
 */
function choicesOf(columns) {
  return columns.map(({ at, name, cells: [first = ''] }) => ({
    value: String(at + 1),
    label: `${name || at + 1}: ${first.slice(0, 40)}`,
  }));
}
