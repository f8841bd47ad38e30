/**
 * Reads the access logs of servers and frameworks. Their lines have a request among other fields,
 * and the format of a log may put the host into any of those.
 */
import { hostJoiner, isDomain, isEmpty, kindOf } from './columns.mjs';
import { isHttpRead } from './operations.mjs';

/**
 * A field that may name the site.
 * @typedef {object} SiteField
 * @property {number} at its index, from 0
 * @property {string[]} values those of the sample that are not empty
 * @property {number} distinct the number of distinct values among them
 * @property {boolean} hasDomains whether most of them are domain names
 */

/** A choice of the key: the address alone, or after the number of the field with its host. */
export const ADDRESS_CHOICE = /^(?:(\d+)\+)?address$/i;
/** A field is quoted, in brackets or a word, and may have a label, as in `host="a.example"`. */
const FIELD = /(?:[\w.-]+=)?(?:"((?:\\.|[^"\\])*)"|(\[[^\]]*\]|[^\s,;|]+))/g;
/** A name without a dot, as in an intranet, or an origin. A referrer has a path. */
const MAY_BE_SITE = /^(https?:\/\/[\w.-]+|(?!https?$)[a-z][a-z\d-]*)(:\d+)?$/;
/** A field with more IP addresses than this has the visitors', as `X-Forwarded-For` does. */
const SITE_ADDRESSES_MAX = 8;

/**
 * Returns the format of an access log.
 * @param {RegExp} request matches the method, the address and perhaps the size
 * @param {readonly string[]} sample
 * @param {string | undefined} wanted matches {@link ADDRESS_CHOICE}
 * @returns {import('./format.mjs').Format}
 */
export function accessLog(request, sample, wanted) {
  const rows = sample.filter((line) => request.test(line)).map(fieldsOf);
  const count = rows.map(({ length }) => length).sort((a, b) => a - b)[rows.length >> 1] ?? 0;
  const sites = siteFields(rows, count);
  const [, chosen] = ADDRESS_CHOICE.exec(wanted ?? '') ?? [];
  const guessed = wanted === undefined ? sites.find(({ hasDomains }) => hasDomains) : undefined;
  const at = chosen === undefined ? guessed?.at : Number(chosen) - 1;
  const withHost = hostJoiner(at === undefined ? [] : rows.map((row) => siteIn(row, at, count)));
  let hasHosts = false;
  /** @type {(line: string) => import('./format.mjs').Asked} */
  const askedBy = (line) => {
    const [, method = '', address, size] = request.exec(line) ?? [];
    if (address === undefined) return 'others';
    if (!isHttpRead(method)) return 'writes';
    const key = at === undefined ? address : withHost(siteIn(fieldsOf(line), at, count), address);
    hasHosts ||= key !== address;
    return { key, size };
  };
  const describe = () => ({
    key: `the address of each GET and HEAD${hasHosts ? ' with its host' : ''}`,
    doubts: wanted === undefined ? aboutSites(hasHosts ? guessed : undefined, sites) : [],
  });
  const joined = sites.map(({ at, values: [first = ''] }) => ({
    value: `${at + 1}+address`,
    label: `Field ${at + 1} + address: ${first.slice(0, 40)}`,
  }));
  return {
    name: 'an access log',
    columns:
      sites.length === 0 ? [] : [{ value: 'address', label: 'The address alone' }, ...joined],
    read: (lines) => lines.map(askedBy),
    describe,
  };
}

/** @param {string} line */
const fieldsOf = (line) =>
  Array.from(line.matchAll(FIELD), ([, quoted, word]) => quoted ?? word ?? '');

/**
 * Returns a field of a row. A list of proxies makes a row longer than the usual `count`, and moves
 * the fields after it.
 * @param {readonly string[]} row
 * @param {number} at
 * @param {number} count
 */
function siteIn(row, at, count) {
  const [unmoved = '', moved = ''] = [row[at], row[at + row.length - count]];
  return !isDomain(unmoved) && isDomain(moved) ? moved : unmoved;
}

/**
 * Returns the fields that may name the site, the likeliest first.
 * @param {readonly string[][]} rows
 * @param {number} count the usual number of fields
 * @returns {SiteField[]}
 */
function siteFields(rows, count) {
  const isMost = (/** @type {number} */ part) => 2 * part > rows.length;
  // The usual formats have the client, two names of the user and then the time.
  const time = rows[rows.length >> 1]?.findIndex((field) => /^\[\d+\/\w+\/\d+:/.test(field)) ?? -1;
  const ofClient = (/** @type {number} */ at) => at >= time - 3 && at < time && at !== time - 2;
  // A log may have got its last field only in the course of the sample.
  const longest = Math.max(...rows.map(({ length }) => length));
  const fields = Array.from({ length: longest }, (_, at) => {
    const values = rows.map((row) => siteIn(row, at, count)).filter((one) => !isEmpty(one));
    const domains = values.filter(isDomain).length;
    const distinct = new Set(values).size;
    const names = values.filter((one) => {
      const kind = kindOf(one);
      if (kind === 'client') return distinct <= SITE_ADDRESSES_MAX;
      return kind !== 'method' && MAY_BE_SITE.test(one);
    }).length;
    const mayBeSite = 2 * domains > values.length || (isMost(domains + names) && distinct > 1);
    return { at, values, distinct, hasDomains: 2 * domains > values.length, mayBeSite };
  });
  const sites = fields.filter(({ at, mayBeSite }) => mayBeSite && !ofClient(at));
  const hasUsual = sites.some(({ at, hasDomains }) => at < count && hasDomains);
  return sites
    .filter(({ at }) => at < count || !hasUsual)
    .sort((a, b) => rankOf(b) - rankOf(a) || b.distinct - a.distinct);
}

/**
 * A domain is likelier the site than another name, and that than an IP address.
 * @param {SiteField} field
 */
const rankOf = ({ hasDomains, values: [first = ''] }) =>
  hasDomains ? 2 : Number(kindOf(first) !== 'client');

/**
 * Returns a sentence if the paths of several sites were kept apart, or may have been merged.
 * @param {SiteField | undefined} used
 * @param {readonly SiteField[]} sites
 */
function aboutSites(used, sites) {
  const field = used ?? sites.find(({ distinct, hasDomains }) => distinct > 1 && !hasDomains);
  if (field === undefined) return [];
  const label = `field ${field.at + 1} (${JSON.stringify(field.values[0]?.slice(0, 40))})`;
  return [
    used === undefined
      ? `If ${label} names the site, choose ${field.at + 1}+address to keep the sites apart.`
      : `The paths are kept apart by ${label}, as a guess. If that is not the site that was ` +
        'requested, choose the address alone.',
  ];
}
