/**
 * Tells what an empty line in a paste means. In HTTP it ends the head, but mail programs, chats and
 * editors also put empty lines between headers.
 */

const HEADER = /^:?[\w-]+:(\s|$)|^[a-z]+(-\w+)+:/i;
/** A header's name as data has it seldom: with a capital, a hyphen or a meaning in HTTP alone. */
const OF_HTTP = /^([A-Z:]|\w+-|(etag|vary|expires|pragma|authorization|cookie|accept|range):)/;

/**
 * Returns the blocks at the beginning of `lines` that have only lines like `Name: value`.
 * @param {readonly string[]} lines trimmed
 */
export function headerLikeStart(lines) {
  const other = lines.findIndex((line) => line !== '' && !HEADER.test(line));
  const end = other < 0 ? lines.length : lines.lastIndexOf('', other);
  const blocks = lines.slice(0, Math.max(end, 0));
  while (blocks.at(-1) === '') blocks.pop();
  return blocks;
}

/**
 * Whether the lines after an empty line are more headers, and not the body.
 * @param {readonly string[]} rest trimmed
 * @param {readonly (readonly [string, string])[]} headers those above the empty line
 */
export function continuesHead(rest, headers) {
  const start = headerLikeStart(rest);
  const length = Number(headers.find(([name]) => name === 'content-length')?.[1]);
  // A body may end with a line break, which a paste loses.
  const isBody = [0, 1, 2].includes(length - rest.join('\n').trim().length);
  const isOfHttp = headers.length === 0 || start.some((line) => OF_HTTP.test(line));
  return start.length > 0 && isOfHttp && !isBody;
}

/**
 * Removes the empty lines of a paste that has one after each line, and no first line of HTTP. That
 * is a browser's panel, where the value of a header may stand below its name.
 * @param {string[]} lines
 */
export function singleSpaced(lines) {
  const isSpaced = lines.every((line, at) => at % 2 === 0 || line.trim() === '');
  const isPanel =
    !/^HTTP\/|^\d{3}\b/.test(lines[0] ?? '') &&
    lines.slice(0, -1).some((line) => /^\s*:?[\w-]+:?\s*$/.test(line));
  return isSpaced && isPanel ? lines.filter((_, at) => at % 2 === 0) : lines;
}
