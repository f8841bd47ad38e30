/**
 * What the columns of a log hold. Exports name them in many ways, so a column is judged by its
 * values first and by its name second.
 */

/** @typedef {readonly string[]} Row */
/** @typedef {'address' | 'method' | 'time' | 'number' | 'client' | 'text'} Kind */
/**
 * @typedef {object} Column
 * @property {number} at its place, from 0
 * @property {string} name empty if the log has no names
 * @property {string} words the name in lower case, with `_` between its words
 * @property {Kind} kind what nearly all its cells are
 * @property {string[]} cells those that are not empty
 * @property {number} distinct how many of them differ
 */

/** The methods whose requests a cache can answer. */
export const READS = /^\s*(GET|HEAD)\b|^-?$/i;

const METHODS = 'GET|HEAD|POST|PUT|DELETE|PATCH|OPTIONS|CONNECT|TRACE|PURGE';
/** A request as servers quote it, and its status and size. Not that of a line of nginx's errors. */
export const QUOTED_REQUEST =
  /(?<!request: )"([A-Z]+) (\S+?)(?: HTTP\/[\d.]+)?"(?: \d{3} (\d+))?(?=[\s,;"]|$)/;
/** A request as frameworks print it, perhaps in colours. */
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

/** Names that say that a column has the key, whatever it holds. */
const KEY = /^(cache_?)?key$|^(obj|object)(_id)?$/;
/** Names of what was asked for. */
const ASKED = /(^|_)(url|uri|path|pathname|request|endpoint|resource|page|item|id)$|uri_stem$/;
/** Names of columns that may look like keys, and are none. */
const NO_KEY = /refer|agent|(^|_)(file_path|upstream|redirect|location|route|status|method)(_|$)/;
const QUERY = /(^|_)(query|query_?string|query_params|args|qs)$/;
const SIZE = new RegExp(
  '^(weight|size|bytes|obj_size|object_size|body_bytes_sent|bytes_sent|sc_bytes|response_size|' +
    'content_length|length)$',
);

/** @param {string} cell */
export const isEmpty = (cell) => cell === '' || cell === '-';

/** What logs and spreadsheets write in place of a number. */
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
 * Returns the columns of some rows. Titles, names and totals may be among the rows.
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
 * Returns the row with the names of the columns, if there is one, and how many rows are no values.
 * @param {readonly Row[]} rows
 * @param {number} count of the columns
 * @returns {{ names: Row, above: number }}
 */
export function headOf(rows, count) {
  const columns = columnsOf(rows, count);
  const typed = columns.filter(({ kind }) => kind !== 'text');
  const fits = (/** @type {Row} */ row) =>
    2 * typed.filter(({ at, kind }) => kindOf(row[at] ?? '') === kind).length > typed.length;
  // A row with a gap or `n/a` among its numbers has words that other rows of values have, too.
  const sharesWord = (/** @type {Row} */ row) =>
    columns.some(
      ({ at, kind }) =>
        kind === 'text' && row[at] && rows.some((other) => other[at] === row[at] && fits(other)),
    );
  // Neither a title nor a name is a path or stands for a missing number.
  const hasValue = (/** @type {Row} */ row) =>
    typed.some(({ at }) => NO_NUMBER.test(row[at] ?? '')) ||
    (row.length === count && typed.some(({ at }) => row[at]?.startsWith('/')));
  const isValues = (/** @type {Row} */ row) => fits(row) || sharesWord(row) || hasValue(row);
  const top = rows.slice(0, typed.length > 0 ? Math.max(rows.findIndex(isValues), 0) : 20);
  const namesKey = (/** @type {Row} */ row, /** @type {number} */ place) =>
    row.map(wordsOf).some((words, at) => {
      // Among words a key may be called `page`, too.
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
 * Returns the column that has the keys, and whether others would do as well.
 * @param {readonly Column[]} columns
 * @returns {{ key: Column | undefined, isGuess: boolean }}
 */
export function likelyKey(columns) {
  const filled = Math.max(...columns.map(({ cells }) => cells.length));
  const ranked = columns
    .filter(({ cells }) => 4 * cells.length > filled)
    .map((column) => ({ column, rank: rankOf(column) }))
    .filter(({ rank }) => rank > 0)
    // An address with its query has more values than its path.
    .sort((a, b) => b.rank - a.rank || b.column.distinct - a.column.distinct);
  const [first, second] = ranked;
  return { key: first?.column, isGuess: second !== undefined && (first?.rank ?? 0) < 4 };
}

/**
 * Returns how likely it is that a column has the keys; 0 if it has none.
 * @param {Column} column
 */
function rankOf({ words, kind, cells, distinct }) {
  if (KEY.test(words)) return 8;
  if (NO_KEY.test(words)) return 0;
  const isMany = cells.length >= 20;
  if (kind === 'address') {
    // Without a name, whole addresses beside paths are where the visitors came from.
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
 * Returns the column with this name, in any case, or with this number from 1.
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
 * Returns the columns that say more about the requests.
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
