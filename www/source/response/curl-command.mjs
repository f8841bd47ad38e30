/** Reads the request from a command of curl, whose output does not show it without `-v`. */

/** A word of the shell, which may consist of quoted and unquoted parts, or the end of a command. */
const WORD = /(?:\$?'[^']*'|"(?:\\.|[^"\\])*"|[^\s'"|;])+|[|;]/g;
/** The options that set a header, with the beginning of its line. */
const HEADERS = new Map([
  ['-H', ''],
  ['--header', ''],
  ['-b', 'Cookie: '],
  ['--cookie', 'Cookie: '],
  ['-r', 'Range: bytes='],
  ['--range', 'Range: bytes='],
  ['--oauth2-bearer', 'Authorization: Bearer '],
]);
const SIGNS_IN = /^(-u|--user|--aws-sigv4)$/;
/** The options that may take headers from a file, as `-H @file` does. */
const READS_FILE = /^(-K|--config|-n|--netrc(-\w+)?)$/;
const POSTS = /^(-d|-F|--json|--data(-\w+)?|--form(-string)?)$/;
/** Short options can be joined, as in `-siXPOST`. The first of these letters takes the rest. */
const SHORT = /^-([^-AbcCdDeEFHKmoPQrtTuUwxXyYz]*)(?:([A-Za-z])(.*))?$/s;

/**
 * Returns the request line and the header lines of a command. `-I` counts as GET, because it is
 * used to see the headers of one.
 * @param {string} command
 * @returns {string[]}
 */
export function linesOfCommand(command) {
  const words = wordsOf(command);
  const headers = [];
  const url = words.find((word) => /^https?:\/\/\S+$/i.test(word)) ?? '/';
  let [given, implied] = ['', 'GET'];
  for (const [at, option] of words.entries()) {
    const value = words[at + 1] ?? '';
    if (option === '-X' || option === '--request') {
      given = value.toUpperCase();
    } else if (option === '-T' || option === '--upload-file') {
      implied = 'PUT';
    } else if (POSTS.test(option) && !words.includes('-G') && !words.includes('--get')) {
      implied = 'POST';
    } else if (READS_FILE.test(option) || (HEADERS.get(option) === '' && value.startsWith('@'))) {
      throw new Error('a file may have added headers; run curl with -v, which shows them');
    } else if (HEADERS.has(option)) {
      headers.push(`${HEADERS.get(option)}${value}`);
    }
  }
  const address = url.replace(/(?<=^https?:\/\/)[^/?#]*@/i, '');
  if (address !== url || words.some((word) => SIGNS_IN.test(word))) {
    headers.push('Authorization: Basic credentials');
  }
  // A header without a value is one that curl leaves out.
  return [`${given || implied} ${address}`, ...headers.filter((line) => /:\s*\S/.test(line))];
}

/**
 * Returns the words of curl's own command without their quotes, each short option by itself.
 * @param {string} command
 */
function wordsOf(command) {
  // Browsers copy a command for cmd.exe with `^` before each special character.
  const plain = command.includes('^"') ? command.replace(/\^(.)/gs, '$1') : command;
  const words = [...(plain.slice(plain.search(/\bcurl(\.exe)?\s/)).match(WORD) ?? []), '|'];
  const end = words.findIndex((word) => /^([|;]|&&)$/.test(word));
  return words.slice(0, end).flatMap((word) => {
    const text = word.replace(/\$?'([^']*)'|"((?:\\.|[^"\\])*)"/g, (_, single, double) => {
      return single ?? double.replace(/\\(["\\$])/g, '$1');
    });
    const [, long, given = ''] = (word.startsWith('--') && /^([\w-]+)=(.*)$/s.exec(text)) || [];
    if (long !== undefined) return [long, given];
    const [, flags, last = '', value = ''] = (word.startsWith('-') && SHORT.exec(text)) || [];
    if (flags === undefined) return [text];
    return [...[...flags, ...last].map((letter) => `-${letter}`), ...(value === '' ? [] : [value])];
  });
}
