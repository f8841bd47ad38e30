/**
 * The text format of recorded conversations (tapes), with one line for each message:
 *
 *     = a call of the client          > its command to the node       < the node's reply
 *     ~ another client's command      ^ a push from the node          ! the setup, as JSON
 *
 * Bytes are written as latin1 characters. Placeholders replace the parts that vary between runs:
 *
 * | placeholder | bytes |
 * |---|---|
 * | `‹version 3›`, `‹ticket 3›` | the third one generated; without a number, the node's own |
 * | `‹version 3 +3600000›` | the same, that many milliseconds ahead |
 * | `‹time +60000›`, `‹time›` | a timestamp that many milliseconds later; one from the node |
 * | `‹holder 1›` | the id of a client that requests a lease, with its length prefix |
 * | `‹left›` | the remainder of a TTL of one minute |
 * | `‹id›`, `‹release›`, `‹server›` | a connection's number, a program's version, an address |
 * | `‹5000 x›` | a letter repeated that many times |
 */
import { readFileSync } from 'node:fs';

const DAY_MS = 86_400_000;

/**
 * The parts that get placeholders. Each pattern captures the preceding text and the part's bytes.
 */
const NAMED = [
  ['16', /(\$16\r\n|\xff\x01[^]\0)([^]{16})/g],
  ['holder', /()(\$\d\d\r\n\d{14,20}\r\n)/g],
  ['time', /((?<!\d))(\d{13})(?!\d)/g],
  ['left', /(:)(59\d{3}|60000)(?=\r\n)/g],
  ['id', /(\$2\r\nid\r\n:)(\d+)/g],
  ['server', /(\*2\r\n)(\$\d+\r\n127\.0\.0\.1:\d+)/g],
  ['release', /(\$7\r\nversion\r\n)(\$\d+\r\n[^\r]+)/g],
];

/**
 * Replaces the variable parts with placeholders. `nameOf(kind, bytes)` returns the name of each.
 */
export function named(bytes, nameOf) {
  return NAMED.reduce(
    (text, [kind, pattern]) =>
      text.replace(pattern, (whole, before, part) => {
        const found = kind === '16' ? kindOf(part) : kind;
        const isTime = kind !== 'time' || Math.abs(Number(part) - Date.now()) < DAY_MS;
        return found !== undefined && isTime ? `${before}‹${nameOf(found, part)}›` : whole;
      }),
    bytes,
  );
}

/**
 * Returns the function that names the parts of a reply. A part keeps the name that it had in a
 * command, or else is named by its kind. The time in a handshake reply is always the node's own.
 */
export function nameIn(names, answer) {
  const isGreeting = /^\*\d+\r\n\+hello/.test(answer);
  return (kind, part) => (isGreeting ? undefined : names.get(part)) ?? kind;
}

/** A version starts with a timestamp, and a ticket does not. All zeros or all digits is neither. */
function kindOf(part) {
  if (/^(?:\0+|\d+)$/.test(part)) return undefined;
  return Math.abs(msOf(part) - Date.now()) < DAY_MS ? 'version' : 'ticket';
}

/** Returns the timestamp at the start of a version, in milliseconds. */
export const msOf = (version) => Buffer.from(version, 'latin1').readUIntBE(0, 6);

/** Escapes a message with placeholders so that it fits on one line. */
export function toLine(text) {
  return text
    .replaceAll('\\', '\\\\')
    .replace(/([a-z0])\1{99,}/g, (run, letter) => `‹${run.length} ${letter}›`)
    .replaceAll('\r', '\\r')
    .replaceAll('\n', '\\n')
    .replace(
      /[\0-\x1f\x7f-\xff]/g,
      (one) => `\\x${one.charCodeAt(0).toString(16).padStart(2, '0')}`,
    );
}

function fromLine(line) {
  return line
    .replace(/‹(\d+) ([a-z0])›/g, (_, count, letter) => letter.repeat(Number(count)))
    .replace(/\\(\\|r|n|x(..))/g, (_, kind, hex) =>
      hex === undefined ? { '\\': '\\', r: '\r', n: '\n' }[kind] : String.fromCharCode(`0x${hex}`),
    );
}

/** Reads a recording: its setup, and the messages of each call. */
export function readTape(file) {
  const setup = {};
  const calls = [];
  for (const line of readFileSync(file, 'utf8').trim().split('\n')) {
    const [kind, text] = [line[0], line.slice(2)];
    if (kind === '!') Object.assign(setup, JSON.parse(text));
    else if (kind === '=') calls.push({ call: text, messages: [] });
    else calls.at(-1).messages.push({ kind, text: fromLine(text) });
  }
  return { setup, calls };
}

/** Splits bytes into RESP messages. Throws if the last one is incomplete. */
export function split(bytes) {
  const messages = [];
  for (let at = 0; at < bytes.length;) {
    const end = endOf(bytes, at);
    messages.push(bytes.slice(at, end));
    at = end;
  }
  return messages;
}

function endOf(bytes, at) {
  const line = bytes.indexOf('\n', at) + 1;
  const count = Number(bytes.slice(at + 1, line - 2));
  if (line === 0) throw new Error(`a message is cut: ${toLine(bytes.slice(at))}`);
  if ('$='.includes(bytes[at])) return count < 0 ? line : line + count + 2;
  const parts = { '*': count, '>': count, '%': 2 * count }[bytes[at]] ?? 0;
  let end = line;
  for (let part = 0; part < parts; part++) end = endOf(bytes, end);
  return end;
}
