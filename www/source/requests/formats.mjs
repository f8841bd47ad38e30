/**
 * Detects the format of a request log from its first lines, and returns a parser for all its lines.
 *
 * It supports the access logs of servers, load balancers and frameworks, the tables of tables.mjs,
 * and one key per line. Anything else throws, because hit ratios computed from the wrong column
 * would look plausible.
 */
import { accessLog, ADDRESS_CHOICE } from './access-log.mjs';
import { BARE_REQUEST, columnsOf, QUOTED_REQUEST } from './columns.mjs';
import { UnknownLog } from './format.mjs';
import { OPERATION } from './operations.mjs';
import { aboutHeader, choicesOf, ofTable } from './table-log.mjs';
import {
  betweenBlanks,
  extended,
  fieldsOf,
  jsonLines,
  separated,
  unquoted,
  wholeLines,
} from './tables.mjs';

/** @typedef {import('./format.mjs').Format} Format */

/**
 * Detects the format of a log.
 * @param {readonly string[]} sample the first lines of the log
 * @param {import('./format.mjs').Chosen} chosen
 * @returns {Promise<Format>}
 */
export async function formatOf(sample, chosen) {
  const { key: wanted, hasHeader } = chosen;
  const shareOf = (/** @type {(line: string) => boolean} */ is) =>
    sample.filter(is).length / sample.length;
  if (wanted === 'line') {
    const { above, names, doubtful } = wholeLines(sample, hasHeader);
    let place = 0;
    /** @type {Format['read']} */
    const read = (lines) =>
      lines.map((line) => (place++ < above ? 'others' : { key: unquoted(line) }));
    const describe = () => ({ key: 'the whole line', doubts: aboutHeader({ names, doubtful }) });
    return { name: 'a key a line', columns: [], read, describe };
  }
  const heading = sample.find((line) => /^#fields:/i.test(line));
  if (heading !== undefined) return ofTable(extended(heading), sample, chosen);
  const quoted = shareOf((line) => QUOTED_REQUEST.test(line));
  const objects = shareOf((line) => fieldsOf(line).size > 0);
  if (objects > 0.25 && objects >= quoted) return ofTable(jsonLines(sample), sample, chosen);
  if (/^\s*(\[\s*)?\{\s*("|$)|^\s*\[\s*$/.test(sample[0] ?? '')) {
    throw new UnknownLog(
      "it is one JSON document; use one object per line, as from `jq -c '.[]'`, or for a " +
        "HAR file `jq -c '.log.entries[]'`",
    );
  }
  const table = await separated(sample, hasHeader);
  // User agents contain commas, so an access log only counts as CSV if it has a header row.
  const mayBeAddress = wanted === undefined || ADDRESS_CHOICE.test(wanted);
  const hasNames = table !== undefined && table.names.length > 0;
  if (mayBeAddress && !hasNames && quoted > 0.1) return accessLog(QUOTED_REQUEST, sample, wanted);
  if (table !== undefined) return ofTable(table, sample, chosen);
  if (mayBeAddress && shareOf((line) => BARE_REQUEST.test(line)) > 0.1) {
    return accessLog(BARE_REQUEST, sample, wanted);
  }
  if (shareOf((line) => /^\s*-?[\d.]+(\s+-?[\d.]+)+\s*$/.test(line)) > 0.8) {
    return ofTable(betweenBlanks(sample, hasHeader), sample, chosen);
  }
  // Keys may contain spaces, but unlike log messages they have no timestamps, and some repeat.
  const isText =
    shareOf((line) => /\S\s+\S/.test(line)) > 0.5 &&
    (shareOf((line) => /\d\d:\d\d:\d\d|\b1\d{9}/.test(line)) > 0.5 ||
      (sample.length >= 100 && new Set(sample).size === sample.length));
  if (!isText) {
    // In lines such as `GET user:1`, the operation is no part of the key.
    const split = shareOf(hasOperation) > 0.5 ? betweenBlanks : wholeLines;
    return ofTable(split(sample, hasHeader), sample, chosen);
  }
  const words = betweenBlanks(sample, hasHeader ?? false);
  if (wanted !== undefined) return ofTable(words, sample, chosen);
  throw new UnknownLog(
    'its lines are no access log, CSV or JSON, and no keys either. Choose the number of the word ' +
      'that is the key, or the whole line',
    choicesOf(columnsOf(words.rowsOf(sample, true), words.count)),
  );
}

/**
 * Whether a line has an operation among its first words. A query of SQL is a key as a whole.
 * @param {string} line
 */
function hasOperation(line) {
  const words = line.trim().split(/\s+/);
  const isQuery = /^\s*select\s/i.test(line);
  return !isQuery && words.length > 1 && words.slice(0, 3).some((word) => OPERATION.test(word));
}
