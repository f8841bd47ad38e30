/** Removes what curl and the terminal add to the headers that a visitor copies from there. */

/** Colours and links: curl prints header names in bold. */
const ESCAPES = /\x1b\[[\d;]*m|\x1b\]8;.*?\x1b\\/g;
/** The progress meter, whose rows have no line break, so that other output follows directly. */
const METER_HEAD = /^ *(% Total +% Received.*|Dload +Upload.*)\n/gm;
const AMOUNT = '\\d[\\d.]*[kMGTP]?';
/** Up to three times. Newer versions of curl leave an unknown one blank. */
const TIMES = '(([\\d-]+(:[\\d-]{2}){1,2} +){1,3}|(?<= {20}))';
const METER_ROW = new RegExp(`\\r? *(${AMOUNT} +){8}${TIMES}${AMOUNT}(\\r?\\n|\\r)?`, 'g');
/** The command, after any prompt. A header that mentions curl has a colon and a space before it. */
const COMMAND = /^(?![\w-]+:\s)(.*[$%#>❯)]\s+|➜.*\s)?curl(\.exe)?\s/;
/** A prompt may have lines of its own above the command. */
const PROMPT_LINES_MAX = 2;
/** A line of `curl -v`: a remark, a line that was sent or received, or the size of a chunk. */
const VERBOSE = /^\s*([*<>] |[{}] \[\d+ bytes data\])/;

/**
 * Returns the lines of a paste, and the command above them or `''`. Of the output of `curl -v`, it
 * returns only the heads of the requests and responses, each after a title that says which it is.
 * @param {string} text
 * @returns {{ command: string, lines: string[] }}
 */
export function partsOf(text) {
  const plain = text.replace(ESCAPES, '').replace(METER_HEAD, '').replace(METER_ROW, '');
  const { command, lines } = splitAtCommand(plain.trim().split(/\r*\n|\r/));
  const end = lines.findIndex((line) => line.trim() === '');
  // Only the first block counts, because a body may have such lines too.
  const isVerbose = lines.slice(0, end < 0 ? undefined : end).some((line) => VERBOSE.test(line));
  return { command, lines: isVerbose ? headsOf(lines) : lines };
}

/** @param {string[]} lines */
function splitAtCommand(lines) {
  const start = lines.slice(0, PROMPT_LINES_MAX + 1).findIndex((line) => COMMAND.test(line));
  const isOutput = (/** @type {string} */ line) => /^(HTTP\/|[*<>] |:?[\w-]+:)/.test(line);
  if (start < 0 || lines.slice(0, start).some(isOutput)) return { command: '', lines };
  const last = lines.findIndex((line, at) => at >= start && !/^\s*$|[\\^`]\s*$/.test(line));
  const first = lines.findIndex((line, at) => last >= 0 && at > last && line.trim() !== '');
  const end = first < 0 ? lines.length : first;
  const command = lines.slice(start, end).map((line) => line.replace(/[\\^`]\s*$/, ''));
  return { command: command.join(' '), lines: lines.slice(end) };
}

/** @param {string[]} lines */
function headsOf(lines) {
  const [first = '', second = '', ...rest] = lines.map((line) => line.trim());
  // A selection often begins after the mark of its first line.
  const isCut = /^(HTTP\/|[A-Z]+ \/|[\w-]+: )/.test(first) && /^[<>] /.test(second);
  const heads = [];
  /** The mark of the head that is being read. */
  let open = '';
  let previous = '';
  for (const line of [isCut ? `${second.charAt(0)} ${first}` : first, second, ...rest]) {
    const [, mark = '', content = ''] = /^([<>])(?: +(.*))?$/.exec(line) ?? [];
    if (mark === '') continue;
    if (content === '') {
      open = '';
      previous = mark;
      continue;
    }
    // The body follows a response unmarked, but its own lines may look marked.
    const begins = previous !== '<' || /^HTTP\/[\d.]+ \d{3}|^[A-Z]+ \S+ HTTP\//.test(content);
    if (mark !== open && !begins) continue;
    if (mark !== open) heads.push(mark === '<' ? 'Response Headers' : 'Request Headers');
    open = mark;
    heads.push(content);
  }
  return heads;
}
