/**
 * Detects what the columns of a log contain. Column names vary between exports, so a column is
 * classified by its values first and by its name second.
 */
import { OPERATION } from './operations.mjs';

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
  ['method', OPERATION],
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
const NO_KEY = /refer|agent|(^|_)(status|method)(_|$)/;
/** Names of columns that are the key in one log, and only describe the request in another. */
const UNSURE = /(^|_)(file_path|upstream|redirect|location|route)(_|$)/;
const HOST = /(^|_)v?host(name|_name|_header)?$/;
const DOMAIN = /^([a-z\d-]+\.)+([a-z]{2,}|xn--[a-z\d-]+)(:\d+)?$/i;
/** Names of columns that may have the site, or something else. */
const SITE = /(^|_)(site|website|domain|subdomain|authority|server_name|tenant)$/;
/** Names of columns that may have the query of a URL, or something else, such as a search term. */
const QUERY = /(^|_)(query|query_?string|query_params|args|qs)$/;
/** Those of them that servers and CDNs use for the query of the requested URL. */
const URL_QUERY =
  /^((cs|client|http|req|request|uri|url)_)*(query|query_?string|query_params|args|qs)$/;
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
 * Whether a cell is a usual name of a key column.
 * @param {string} cell
 */
export const isKeyName = (cell) =>
  KEY.test(wordsOf(cell)) || (ASKED.test(wordsOf(cell)) && /^\p{L}[\p{L} _-]*$/u.test(cell));

/** How likely a column is to be the key column. */
const Rank = {
  None: 0,
  /** Its values never repeat, or never change. */
  Useless: 1,
  Number: 2,
  Text: 3,
  UnsureName: 4,
  Name: 5,
  UnsureAddress: 6,
  Address: 7,
  NamedAddress: 8,
  Key: 9,
};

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
    // On a tie, prefer more distinct values, as a URL with its query has more than its path.
    .sort((a, b) => b.rank - a.rank || b.column.distinct - a.column.distinct);
  const [first, ...others] = ranked;
  if (first === undefined || first.rank === Rank.None) return { key: undefined, isGuess: false };
  return { key: first.column, isGuess: others.some((other) => rivals(other, first.rank)) };
}

/**
 * Whether a column is a plausible key beside one with the rank `best`.
 * @param {{ column: Column, rank: number }} other
 * @param {number} best
 */
function rivals({ column, rank }, best) {
  if (best === Rank.Key) return rank === Rank.Key;
  if (best >= Rank.Address) return rank >= Rank.Name;
  if (best === Rank.Name) return rank >= Rank.UnsureName;
  // Nothing says that the best one is the key, so even a column that is ruled out by name may be.
  return rank > Rank.Useless || ['text', 'address', 'client'].includes(column.kind);
}

/** @param {Column} column */
function rankOf({ words, kind, cells, distinct }) {
  if (KEY.test(words)) return Rank.Key;
  if (NO_KEY.test(words)) return Rank.None;
  const isUnsure = UNSURE.test(words) || QUERY.test(words);
  const isMany = cells.length >= 20;
  if (kind === 'address') {
    if (isMany && distinct === 1) return Rank.Useless;
    if (isUnsure) return Rank.UnsureAddress;
    // Among unnamed columns, prefer paths: a column of full URLs next to them is the referrer.
    const isPath = words === '' && cells.every((cell) => !/^https?:/i.test(cell));
    return ASKED.test(words) || isPath ? Rank.NamedAddress : Rank.Address;
  }
  const isRising = cells.every((cell, at) => at === 0 || Number(cell) >= Number(cells[at - 1]));
  const isKeys =
    kind === 'text' || (kind === 'number' && cells.every((one) => /^-?\d+$/.test(one)));
  if (!isKeys || SIZE.test(words)) return Rank.None;
  if (ASKED.test(words) && !words.endsWith('id') && !isUnsure) return Rank.Name;
  if (distinct === cells.length || isRising || distinct === 1) {
    return isMany ? Rank.None : Rank.Useless;
  }
  if (isUnsure || words === 'id') return Rank.UnsureName;
  return kind === 'text' ? Rank.Text : Rank.Number;
}

/**
 * Finds the column with the host of each path. One that is named so comes first, and of those the
 * one with the most hosts, since a CDN also logs its own name.
 * @param {readonly Column[]} columns
 * @param {Column} key
 */
export function hostOf(columns, key) {
  if (!lacksHost(key)) return undefined;
  // These name the client or a backend, and `hostname` beside `pid` is the machine that logs.
  const isOfProcess = columns.some(({ words }) => words === 'pid');
  const isOther = (/** @type {Column} */ { words }) =>
    /remote|client_(ip|host)|upstream|refer|user/.test(words) ||
    (isOfProcess && words === 'hostname');
  const texts = columns
    .filter((column) => column !== key && column.cells.length > 0 && !isOther(column))
    .sort((a, b) => b.distinct - a.distinct);
  return (
    texts.find(({ words }) => HOST.test(words)) ??
    texts.find(({ cells }) => 10 * cells.filter(isDomain).length > 8 * cells.length)
  );
}

/** @param {Column | undefined} column */
export const isPaths = (column) =>
  column !== undefined && (column.kind === 'address' || /path|page|route/.test(column.words));

/** @param {Column} key */
const lacksHost = (key) =>
  isPaths(key) && !KEY.test(key.words) && !key.cells.every((cell) => /^https?:/i.test(cell));

/**
 * Returns a function that puts the host before a path, unless the sample has only this host.
 * @param {readonly string[]} hosts those of the sample
 * @returns {(host: string, path: string) => string}
 */
export function hostJoiner(hosts) {
  const only = new Set(hosts).size === 1 ? hosts[0] : undefined;
  return (host, path) => {
    if (host === only || isEmpty(host) || /^https?:/i.test(path)) return path;
    return `${host.toLowerCase()}${path.startsWith('/') ? '' : '/'}${path}`;
  };
}

/** @param {string} text */
export const isDomain = (text) => DOMAIN.test(text);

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
 * Finds the column that certainly has the query of each path. `unsure` has the columns that may
 * belong to the key too, each with the columns of such a key in their order.
 * @param {readonly Column[]} columns
 * @param {Column} key
 * @param {Column | undefined} host
 */
export function partsBeside(columns, key, host) {
  const others = columns.filter((column) => column !== key && column !== host);
  const lacksQuery = isPaths(key) && !key.cells.some((cell) => cell.includes('?'));
  const queries = lacksQuery ? others.filter(({ words }) => QUERY.test(words)) : [];
  const query = queries.find(isUrlQuery);
  const mayLackSite = host === undefined && lacksHost(key);
  const sites = others.filter(({ words, distinct }) => distinct > 1 && SITE.test(words));
  const unsureQueries = query === undefined ? queries.filter(({ distinct }) => distinct > 0) : [];
  const unsure = [
    ...(mayLackSite ? sites : []).map((column) => ({ column, parts: [column, key, query] })),
    ...unsureQueries.map((column) => ({ column, parts: [host, key, column] })),
  ];
  return { query, unsure };
}

/**
 * Whether both the name and the values of a column are those of a URL's query.
 * @param {Column} column
 */
function isUrlQuery({ words, cells }) {
  const pairs = cells.filter((cell) => /^\??[^\s=]+=\S*$/.test(cell));
  const isPairs = cells.length === 0 || 2 * pairs.length > cells.length;
  return words === 'cs_uri_query' || (URL_QUERY.test(words) && isPairs);
}

/**
 * Finds the column with the size of each response.
 * @param {readonly Column[]} columns
 */
export const sizeAmong = (columns) =>
  columns.find(({ name }) => SIZE.test(wordsOf(name.slice(name.lastIndexOf('.') + 1))));
