/**
 * Detects what the columns of a log contain. Column names vary between exports, so a column is
 * classified by its values first and by its name second.
 */

/** @typedef {readonly string[]} Row */
/** @typedef {'address' | 'method' | 'time' | 'number' | 'client' | 'text'} Kind */
/**
 * @typedef {object} Column
 * @property {number} at its index, from 0
 * @property {string} name empty if the log has no header row
 * @property {string} words the name in lower case, with `_` between its words
 * @property {Kind} kind the kind of nearly all its cells
 * @property {string[]} cells its non-empty cells
 * @property {number} distinct the number of distinct values among them
 */

/** The methods whose requests a cache can answer. */
export const READS = /^\s*(GET|HEAD)\b|^-?$/i;

const METHODS = 'GET|HEAD|POST|PUT|DELETE|PATCH|OPTIONS|CONNECT|TRACE|PURGE';
/** Matches a quoted request with its status and size, except in a line of nginx's error log. */
export const QUOTED_REQUEST =
  /(?<!request: )"([A-Z]+) (\S+?)(?: HTTP\/[\d.]+)?"(?: \d{3} (\d+))?(?=[\s,;"]|$)/;
/** Matches an unquoted request as frameworks log it, possibly after an ANSI colour code. */
export const BARE_REQUEST = new RegExp(
  `(?:^|\\s|\\[\\d+m)(${METHODS}) +"?((?:https?:/)?/[^\\s"]*)`,
);

/** @type {[Kind, RegExp][]} */
const KINDS = [
  ['address', /^(\/|https?:\/\/)/i],
  ['address', QUOTED_REQUEST],
  ['address', BARE_REQUEST],
  ['method', new RegExp(`^(${METHODS})$`, 'i')],
  ['client', /^\d{1,3}(\.\d{1,3}){3}(:\d+)?$|^[\da-f]*::[\da-f:.]*$|^([\da-f]+:){7}[\da-f]+$/i],
  ['time', /^.{0,30}?(?<!\d)\d\d?:\d\d(:\d\d|$| ?[ap]m$).{0,20}$/i],
  ['time', /^(\d{4}[-/.]\d\d?[-/.]\d\d?|\d\d?[-/. ](\d\d?|\p{L}{3,9})[-/. ](\d\d){1,2})$/u],
  ['number', /^[-+]?\d[\d.,' \u00a0\u202f]*(e[-+]?\d+)?( ?(ms|s|[kmg]?i?b|%))?$/i],
];

/** Column names that identify the key column, whatever its values are. */
const KEY = /^(cache_?)?key$|^(obj|object)(_id)?$/;
/** Column names that suggest the requested resource. */
const ASKED = /(^|_)(url|uri|path|pathname|request|endpoint|resource|page|item|id)$|uri_stem$/;
/** Names of columns whose values may look like keys, but are not. */
const NO_KEY = /refer|agent|(^|_)(file_path|upstream|redirect|location|route|status|method)(_|$)/;
const QUERY = /(^|_)(query|query_?string|query_params|args|qs)$/;
const SIZE = new RegExp(
  '^(weight|size|bytes|obj_size|object_size|body_bytes_sent|bytes_sent|sc_bytes|response_size|' +
    'content_length|length)$',
);

/** @param {string} cell */
export const isEmpty = (cell) => cell === '' || cell === '-';

/** Placeholders that logs and spreadsheets write for a missing number. */
export const NO_NUMBER = /^(-|#?n\/?a|nan|null|none)$/i;

/**
 * @param {string} cell
 * @returns {Kind}
 */
export const kindOf = (cell) => KINDS.find(([, looks]) => looks.test(cell))?.[0] ?? 'text';

/** @param {string} name */
const wordsOf = (name) =>
  name
    .replace(/(\p{Ll})(\p{Lu})/gu, '$1_$2')
    .toLowerCase()
    .replace(/[^\p{L}\d]+/gu, '_')
    .replace(/^_|_$/g, '');

/**
 * Builds the columns from sample rows, which may include titles, headers and totals.
 * @param {readonly Row[]} rows
 * @param {number} count
 * @param {Row} names
 * @returns {Column[]}
 */
export function columnsOf(rows, count, names = []) {
  return Array.from({ length: count }, (_, at) => {
    const cells = rows.map((row) => row[at] ?? '').filter((cell) => !isEmpty(cell));
    const kinds = cells.map(kindOf);
    const others = Math.max(cells.length / 10, Math.min(6, cells.length / 2));
    const isUsual = (/** @type {Kind} */ one) =>
      one !== 'text' && kinds.filter((kind) => kind !== one).length <= others;
    const [name, kind] = [names[at] ?? '', [...new Set(kinds)].find(isUsual) ?? 'text'];
    return { at, name, words: wordsOf(name), kind, cells, distinct: new Set(cells).size };
  });
}

/**
 * Returns the header row, if there is one, and the number of rows before the first data row.
 * @param {readonly Row[]} rows
 * @param {number} count the number of columns
 * @returns {{ names: Row, above: number }}
 */
export function headOf(rows, count) {
  const columns = columnsOf(rows, count);
  const typed = columns.filter(({ kind }) => kind !== 'text');
  const fits = (/** @type {Row} */ row) =>
    2 * typed.filter(({ at, kind }) => kindOf(row[at] ?? '') === kind).length > typed.length;
  // A data row with a gap or `n/a` among its numbers still shares text with other data rows.
  const sharesWord = (/** @type {Row} */ row) =>
    columns.some(
      ({ at, kind }) =>
        kind === 'text' && row[at] && rows.some((other) => other[at] === row[at] && fits(other)),
    );
  // A title or header row contains neither a path nor a placeholder for a missing number.
  const hasValue = (/** @type {Row} */ row) =>
    typed.some(({ at }) => NO_NUMBER.test(row[at] ?? '')) ||
    (row.length === count && typed.some(({ at }) => row[at]?.startsWith('/')));
  const isValues = (/** @type {Row} */ row) => fits(row) || sharesWord(row) || hasValue(row);
  const top = rows.slice(0, typed.length > 0 ? Math.max(rows.findIndex(isValues), 0) : 20);
  const namesKey = (/** @type {Row} */ row, /** @type {number} */ place) =>
    row.map(wordsOf).some((words, at) => {
      // In a text column, `page` may be a key rather than a header, so check whether it recurs.
      const recurs = () => rows.some((other) => other !== row && other[at] === row[at]);
      const isName =
        KEY.test(words) || (ASKED.test(words) && /^\p{L}[\p{L} _-]*$/u.test(row[at] ?? ''));
      return isName && (place === 0 || typed.length > 0 || !recurs());
    });
  const isFull = (/** @type {Row} */ row) => 2 * row.filter((cell) => cell !== '').length > count;
  const full = count > 1 && typed.length > 0 ? top.filter(isFull).reverse() : [];
  const names = full.find(namesKey) ?? full[0] ?? top.find(namesKey) ?? [];
  return { names, above: typed.length > 0 ? top.length : top.indexOf(names) + 1 };
}

/**
 * Returns the most likely key column, and whether other columns are plausible too.
 * @param {readonly Column[]} columns
 * @returns {{ key: Column | undefined, isGuess: boolean }}
 */
export function likelyKey(columns) {
  const filled = Math.max(...columns.map(({ cells }) => cells.length));
  const ranked = columns
    .filter(({ cells }) => 4 * cells.length > filled)
    .map((column) => ({ column, rank: rankOf(column) }))
    .filter(({ rank }) => rank > 0)
    // On a tie, prefer more distinct values, as a URL with its query has more than its path.
    .sort((a, b) => b.rank - a.rank || b.column.distinct - a.column.distinct);
  const [first, second] = ranked;
  return { key: first?.column, isGuess: second !== undefined && (first?.rank ?? 0) < 4 };
}

/**
 * Scores how likely a column is to be the key column. 0 means that it is not.
 * @param {Column} column
 */
function rankOf({ words, kind, cells, distinct }) {
  if (KEY.test(words)) return 8;
  if (NO_KEY.test(words)) return 0;
  const isMany = cells.length >= 20;
  if (kind === 'address') {
    // Among unnamed columns, prefer paths: a column of full URLs next to them is the referrer.
    const isPath = words === '' && cells.every((cell) => !/^https?:/i.test(cell));
    return isMany && distinct === 1 ? 1 : ASKED.test(words) || isPath ? 7 : 6;
  }
  const isRising = cells.every((cell, at) => at === 0 || Number(cell) >= Number(cells[at - 1]));
  const isKeys =
    kind === 'text' || (kind === 'number' && cells.every((one) => /^-?\d+$/.test(one)));
  if (!isKeys || SIZE.test(words) || QUERY.test(words)) return 0;
  if (ASKED.test(words) && !words.endsWith('id')) return 5;
  if (isMany && (distinct === cells.length || isRising || distinct === 1)) return 0;
  return words === 'id' ? 4 : kind === 'text' ? 3 : 2;
}

/**
 * Finds a column by its name, ignoring case, or by its number, counted from 1.
 * @param {readonly Column[]} columns
 * @param {string} wanted
 */
export function columnCalled(columns, wanted) {
  if (/^\d+$/.test(wanted)) return columns[Number(wanted) - 1];
  const words = wordsOf(wanted);
  return (
    columns.find(({ name }) => name === wanted) ??
    columns.find((column) => column.name !== '' && column.words === words)
  );
}

/**
 * Finds the columns with the method, query string and size of each request.
 * @param {readonly Column[]} columns
 * @param {Column} key
 */
export function detailsOf(columns, key) {
  const others = columns.filter((column) => column !== key);
  const lacksQuery = key.kind === 'address' && !key.cells.some((cell) => cell.includes('?'));
  return {
    method: others.find(({ kind }) => kind === 'method'),
    query: lacksQuery ? others.find(({ words }) => QUERY.test(words)) : undefined,
    size: others.find(({ name }) => SIZE.test(wordsOf(name.slice(name.lastIndexOf('.') + 1)))),
  };
}
