/**
 * Reads request logs in common formats, and converts their keys to numeric ids. The demo, the
 * playground and `cargo xtask hit-ratio` use it. A log is streamed, so it can have gigabytes: only
 * numbers are kept for each request, and one copy of each key.
 */
import { NO_NUMBER } from './columns.mjs';
import { UnknownLog } from './format.mjs';
import { formatOf } from './formats.mjs';
import { linesOf, unpacked } from './lines.mjs';

/**
 * @typedef {object} Requests
 * @property {Uint32Array<ArrayBuffer>} ids each request's key id, numbered by first appearance
 * @property {string[]} names the key of each id
 * @property {Uint32Array<ArrayBuffer> | undefined} sizes each request's size, if the log has sizes
 * @property {string} format the detected format
 * @property {string} key a description of what was used as the key
 * @property {boolean} isCut whether there are more requests than were read
 * @property {import('./format.mjs').Choice[]} columns the columns that can be chosen as the key
 * @property {import('./operations.mjs').Operation[]} operations those of a column of operations
 * @property {{ writes: number, others: number }} skipped non-read requests, and other lines
 * @property {string[]} warnings why the key or the header may be the wrong one
 * @property {string} summary all of this in sentences, with the first keys
 */

/** How many leading lines are used to detect the format. */
const SAMPLE = 1_000;
/** Marks a request without a size, such as one that Apache has answered with 304. */
const NO_SIZE = 2 ** 32 - 1;

/**
 * Reads a log. If its `name` has the extension `.u32`, it contains little-endian 32-bit ids.
 * @param {AsyncIterable<Uint8Array>} chunks
 * @param {{ name: string, most?: number } & import('./format.mjs').Chosen} options
 * @returns {Promise<Requests>}
 */
export async function readRequests(chunks, { name, most = Infinity, ...chosen }) {
  const gathered = new Gathered(most);
  const isWords = /\.u32(\.\w+)?$/i.test(name);
  const format = isWords
    ? await readWords(unpacked(chunks, name), gathered)
    : await readText(linesOf(unpacked(chunks, name)), chosen, gathered);
  const unsaid = { columns: [], doubts: [], operations: [] };
  const { doubts, ...log } = { ...unsaid, ...gathered.all(), ...format };
  if (gathered.count === 0 && gathered.skipped.writes > 0) {
    throw new UnknownLog(`${name} has no GET, HEAD or other read`, log.columns, log.operations);
  }
  if (gathered.count === 0) throw new Error(`${name} holds no requests`);
  const pick = 'Choose another column if it is not the key.';
  const warnings = [
    ...(log.names.length === log.ids.length
      ? [`No key repeats, so no cache can hit. ${pick}`]
      : []),
    ...(log.names.length === 1 && log.ids.length > 1 ? [`All keys are the same. ${pick}`] : []),
    ...doubts,
  ];
  return {
    ...log,
    warnings,
    summary: [summaryOf(log), ...gathered.aboutSizes(), ...warnings].join(' '),
  };
}

/** @param {Pick<Requests, 'format' | 'key' | 'names' | 'skipped'>} log */
function summaryOf({ format, key, names, skipped: { writes, others } }) {
  // Quote the keys as JSON, so that control characters in a log cannot affect the terminal.
  const first = names.slice(0, 3).map((name) => JSON.stringify(name.slice(0, 80)));
  const counted = (/** @type {number} */ count, /** @type {string} */ what) =>
    count === 0 ? [] : [`${count.toLocaleString('en')} ${what}${count === 1 ? '' : 's'}`];
  const skipped = [...counted(writes, 'write'), ...counted(others, 'other line')];
  return (
    `Read as ${format}. The key: ${key}. The first keys: ${first.join(', ')}. ` +
    `Skipped: ${skipped.join(' and ') || 'nothing'}.`
  );
}

/**
 * @param {AsyncIterable<Uint8Array>} chunks
 * @param {Gathered} gathered
 */
async function readWords(chunks, gathered) {
  let rest = new Uint8Array(0);
  for await (const chunk of chunks) {
    const bytes = new Uint8Array(rest.length + chunk.length);
    bytes.set(rest);
    bytes.set(chunk, rest.length);
    const view = new DataView(bytes.buffer);
    const end = bytes.length - (bytes.length % 4);
    for (let at = 0; at < end && !gathered.isCut; at += 4) {
      gathered.add({ key: String(view.getUint32(at, true)) });
    }
    if (gathered.isCut) return { format: 'numbers of 32 bits', key: 'each number' };
    rest = bytes.slice(end);
  }
  if (rest.length > 0) throw new Error('its length is no multiple of 4 bytes; is it cut off?');
  return { format: 'numbers of 32 bits', key: 'each number' };
}

/**
 * @param {AsyncIterable<string[]>} batches
 * @param {import('./format.mjs').Chosen} chosen
 * @param {Gathered} gathered
 */
async function readText(batches, chosen, gathered) {
  /** @type {string[]} */
  let waiting = [];
  /** @type {import('./format.mjs').Format | undefined} */
  let format;
  const readWaiting = async (/** @type {boolean} */ isLast) => {
    // A spreadsheet export may start with a `sep=` line that names its separator.
    if (format === undefined && /^"?sep=.?"?$/i.test(waiting[0] ?? '')) waiting.shift();
    format ??= await formatOf(waiting.slice(0, SAMPLE), chosen);
    for (const asked of format.read(waiting, isLast)) gathered.add(asked);
    waiting = [];
    return format;
  };
  for await (const lines of batches) {
    waiting = waiting.concat(lines);
    if (waiting.length >= SAMPLE) await readWaiting(false);
    if (gathered.isCut) break;
  }
  const { name, columns, describe } = await readWaiting(true);
  return { format: name, columns, ...describe() };
}

/** Collects requests as numeric ids, up to a maximum count. */
class Gathered {
  count = 0;
  isCut = false;
  skipped = { writes: 0, others: 0 };
  #ids = new Uint32Array(1 << 16);
  #sizes = new Uint32Array(1 << 16);
  #withoutSize = 0;
  /** A description of the first size that could not be parsed. */
  #badSize = '';
  /** @type {Map<string, number>} */
  #numbers = new Map();
  #most;

  /** @param {number} most */
  constructor(most) {
    this.#most = most;
  }

  /** @param {import('./format.mjs').Asked} asked */
  add(asked) {
    if (this.isCut) return;
    if (typeof asked === 'string') {
      this.skipped[asked] += 1;
      return;
    }
    if (this.count === this.#most) {
      this.isCut = true;
      return;
    }
    if (this.count === this.#ids.length) {
      this.#ids = longer(this.#ids);
      this.#sizes = longer(this.#sizes);
    }
    let id = this.#numbers.get(asked.key);
    if (id === undefined) {
      id = this.#numbers.size;
      // Force a copy of the key, because a substring would keep its whole chunk of text in memory.
      this.#numbers.set(` ${asked.key}`.slice(1), id);
    }
    this.#ids[this.count] = id;
    const size = asked.size === undefined ? NO_SIZE : sizeOf(asked.size);
    this.#sizes[this.count] = size;
    this.#withoutSize += size === NO_SIZE ? 1 : 0;
    this.count += 1;
    if (Number.isNaN(size)) {
      this.#badSize ||= `request ${this.count} has ${JSON.stringify(asked.size?.slice(0, 80))}`;
    }
  }

  /** Returns a sentence if sizes are unusable, or if some are missing. */
  aboutSizes() {
    if (this.#badSize !== '') {
      return [`The sizes are not used: ${this.#badSize}; write bytes as plain digits.`];
    }
    if (this.#withoutSize === 0 || this.#withoutSize === this.count) return [];
    const count = this.#withoutSize.toLocaleString('en');
    return [`Requests without a size: ${count}; each gets the first size of its key, or 0.`];
  }

  #completeSizes() {
    if (this.#badSize !== '' || this.#withoutSize === this.count) return undefined;
    const sizes = this.#sizes.subarray(0, this.count);
    const first = new Uint32Array(this.#numbers.size);
    sizes.forEach((size, at) => {
      if (size !== NO_SIZE) first[this.#ids[at] ?? 0] ||= size;
    });
    return sizes.map((size, at) => (size === NO_SIZE ? (first[this.#ids[at] ?? 0] ?? 0) : size));
  }

  all() {
    return {
      ids: this.#ids.slice(0, this.count),
      names: [...this.#numbers.keys()],
      sizes: this.#completeSizes(),
      isCut: this.isCut,
      skipped: this.skipped,
    };
  }
}

/**
 * Parses a size as whole bytes. Returns {@link NO_SIZE} if it is missing, and NaN if it is invalid.
 * `1.234` is NaN too, because the dot is a decimal point or a thousands separator by locale.
 * @param {string} text
 */
function sizeOf(text) {
  if (text === '' || NO_NUMBER.test(text)) return NO_SIZE;
  const [, whole, , rest = ''] =
    /^\+?([1-9]\d{0,2}([,.'\u2019\s])\d{3}(?:\2\d{3})*)([.,]\d+)?$/.exec(text) ??
    /^\+?(\d+)()((?:[.,]\d+)?(?:e\+?\d+)?)$/i.exec(text) ??
    [];
  if (whole === undefined || /^\+?\d{1,3}\.\d{3}$/.test(text)) return NaN;
  const size = Number(whole.replace(/\D/g, '') + rest.replace(',', '.'));
  return Math.min(Math.round(size), NO_SIZE - 1);
}

/** @param {Uint32Array} full */
function longer(full) {
  const made = new Uint32Array(2 * full.length);
  made.set(full);
  return made;
}
