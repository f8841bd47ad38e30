/** Reads a log that is a table: chooses its columns, and turns each row into a request. */
import {
  BARE_REQUEST,
  columnCalled,
  columnsOf,
  hostJoiner,
  hostOf,
  isEmpty,
  isPaths,
  kindOf,
  likelyKey,
  partsBeside,
  QUOTED_REQUEST,
  sizeAmong,
} from './columns.mjs';
import { UnknownLog } from './format.mjs';
import { isHttpRead, operationsAmong, ReadFilter } from './operations.mjs';

/** @typedef {import('./columns.mjs').Column} Column */
/** @typedef {import('./tables.mjs').Table} Table */
/**
 * The columns that make up the key.
 * @typedef {{ key: Column, host?: Column | undefined, query?: Column | undefined }} KeyColumns
 */

const TOTAL =
  /^((grand |sub)?totals?|sum|summe|gesamt\p{L}*|totaal|totale|合計|合计)( \p{L}+)?:?$/iu;

/**
 * Returns the format of a table.
 * @param {Table} table
 * @param {readonly string[]} sample
 * @param {import('./format.mjs').Chosen} chosen
 * @returns {import('./format.mjs').Format}
 */
export function ofTable(table, sample, { key: wanted, reads }) {
  const { format, names, count } = table;
  const columns = columnsOf(table.rowsOf(sample, true).slice(table.above), count, names);
  const { doubts, ...parts } = wanted === undefined ? detected(columns) : named(columns, wanted);
  const { key, host, query } = parts;
  const others = columns.filter((column) => ![key, host, query].includes(column));
  const operation = operationsAmong(others);
  const filter = operation && new ReadFilter(operation, reads);
  const askedBy = rowReader(table, { ...parts, size: sizeAmong(others) }, (row) => {
    return filter?.admit(row[operation?.at ?? -1] ?? '') ?? true;
  });
  const column = `column ${key.at + 1}${key.name === '' ? '' : `, ${key.name}`}`;
  const taken = { 'JSON lines': `the field ${key.name}`, 'a key a line': 'the whole line' }[format];
  const hasHosts = host !== undefined && host.distinct > 1;
  const added = [...(hasHosts ? ['host'] : []), ...(query === undefined ? [] : ['query'])];
  let place = 0;
  return {
    name: format,
    columns: count > 1 ? choicesOf(columns) : [],
    read: (lines, isLast) =>
      table.rowsOf(lines, isLast).map((row) => (place++ < table.above ? 'others' : askedBy(row))),
    describe: () => ({
      key: `${taken ?? column}${added.length === 0 ? '' : ` with its ${added.join(' and ')}`}`,
      doubts: [...doubts, ...(filter?.doubts ?? []), ...aboutHeader(table)],
      operations: filter?.operations ?? [],
    }),
  };
}

/**
 * Returns the likeliest columns of the key, and a sentence for each choice that is not certain.
 * @param {readonly Column[]} columns
 * @returns {KeyColumns & { doubts: string[] }}
 */
function detected(columns) {
  const isPlain = columns.length === 1 || columns.every(({ cells }) => cells.length === 0);
  const { key, isGuess } = isPlain ? { key: columns[0], isGuess: false } : likelyKey(columns);
  if (key === undefined) throw noColumn('looks like addresses or keys', columns);
  const host = hostOf(columns, key);
  const { query, unsure } = partsBeside(columns, key, host);
  const doubts = isGuess ? ['The column is a guess. Choose another one if it is not the key.'] : [];
  if (host !== undefined && host.distinct > 1) {
    doubts.push(
      `The paths are kept apart by ${labelOf(host)}, as a guess. If that is not the site ` +
        `that was requested, choose ${labelOf(key)} alone.`,
    );
  }
  for (const { column, parts } of unsure) {
    doubts.push(
      `${labelOf(column)} is no part of the key. If it changes the response, choose ` +
        `${JSON.stringify(choiceOf(parts).label)}.`,
    );
  }
  return { key, host, query, doubts };
}

/**
 * Returns the columns that the user has named: a key, perhaps after a host and before a query.
 * @param {readonly Column[]} columns
 * @param {string} wanted
 * @returns {KeyColumns & { doubts: string[] }}
 */
function named(columns, wanted) {
  const whole = columnCalled(columns, wanted);
  const parts = whole ? [whole] : wanted.split('+').map((one) => columnCalled(columns, one.trim()));
  const hasHost = parts.length === 3 || (parts.length === 2 && !isPaths(parts[0]));
  const [host, key, query] = hasHost ? parts : [undefined, ...parts];
  if (key === undefined || parts.includes(undefined) || parts.length > 3) {
    throw noColumn(`is called ${wanted}`, columns);
  }
  // The W3C format defines that its path never includes the query.
  const ofW3c = key.name === 'cs-uri-stem' ? columnCalled(columns, 'cs-uri-query') : undefined;
  return { key, host, query: query ?? ofW3c, doubts: [] };
}

/**
 * @param {string} cause
 * @param {readonly Column[]} columns
 */
function noColumn(cause, columns) {
  const all = columns.map(({ at, name }) => name || at + 1).join(', ');
  const message = `no column ${cause}; there are ${all}. Choose the column with the key`;
  return new UnknownLog(message, choicesOf(columns));
}

/** @param {Column} column */
const labelOf = ({ at, name }) => (name === '' ? `column ${at + 1}` : JSON.stringify(name));

/**
 * Returns a sentence if the header is a guess.
 * @param {Pick<Table, 'names' | 'doubtful'>} table
 */
export function aboutHeader({ names, doubtful }) {
  if (doubtful === undefined) return [];
  const row = JSON.stringify(doubtful.join(', ').slice(0, 80));
  const taken = names.length > 0 ? 'the header, not as a request' : 'a request, not as a header';
  return [`The header is a guess: ${row} is taken as ${taken}. Choose otherwise if that is wrong.`];
}

/**
 * @param {Table} table
 * @param {KeyColumns & { size: Column | undefined }} columns
 * @param {(row: import('./columns.mjs').Row) => boolean} isRead
 * @returns {(row: import('./columns.mjs').Row) => import('./format.mjs').Asked}
 */
function rowReader({ names, count }, { key, host, query, size }, isRead) {
  const withHost = host && hostJoiner(host.cells);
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
    const [, method, address = cell, bytes] = (hasRequests && requestIn(cell)) || [];
    if (!(method === undefined ? isRead(row) : isHttpRead(method))) return 'writes';
    const asked = isEmpty(of(query)) ? '' : `?${of(query).replace(/^\?/, '')}`;
    return { key: (withHost?.(of(host), address) ?? address) + asked, size: of(size) || bytes };
  };
}

/** @param {string} cell */
const requestIn = (cell) => QUOTED_REQUEST.exec(cell) ?? BARE_REQUEST.exec(cell);

/**
 * Returns each column, and each path with the host and the query that may belong to it.
 * @param {readonly Column[]} columns
 * @returns {import('./format.mjs').Choice[]}
 */
export function choicesOf(columns) {
  const alone = columns.map(({ at, name, cells: [first = ''] }) => ({
    value: String(at + 1),
    label: `${name || at + 1}: ${first.slice(0, 40)}`,
  }));
  const joined = columns.filter(isPaths).flatMap((path) => {
    const host = hostOf(columns, path);
    const { query, unsure } = partsBeside(columns, path, host);
    const sure = [
      [host, path],
      [path, query],
      [host, path, query],
    ].filter((parts) => !parts.includes(undefined));
    return [...sure, ...unsure.map(({ parts }) => parts)].map(choiceOf);
  });
  return [...alone, ...joined];
}

/** @param {readonly (Column | undefined)[]} parts */
function choiceOf(parts) {
  const columns = parts.filter((column) => column !== undefined);
  return {
    value: columns.map(({ at }) => at + 1).join('+'),
    label: columns.map(({ at, name }) => name || at + 1).join(' + '),
  };
}
