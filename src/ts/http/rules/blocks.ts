/** What the rules read in header blocks without the WebAssembly module. */

import type { ResponseHead } from './rule-types.js';

/** A `Vary` line that names `Cookie`. */
const BY_COOKIE = /^vary:(.*[ ,])?cookie *(,|$)/im;

let isCookieSeen: boolean | undefined;

/** Whether a response varies by cookies, although scripts cannot read them here. */
export function variesUnseen({ headers }: ResponseHead): boolean {
  return !seesCookies() && BY_COOKIE.test(headers);
}

/** Whether requests show their cookies. In browsers they do not. */
function seesCookies(): boolean {
  isCookieSeen ??=
    typeof Request === 'undefined' ||
    new Request('http://a.test', { headers: { cookie: 'a' } }).headers.has('cookie');
  return isCookieSeen;
}

/** Returns the header block for name and value pairs such as those of `Headers`. */
export function headBlock(pairs: Iterable<readonly [string, string]>): string {
  let block = '';
  for (const [name, value] of pairs) {
    block += `${name}:${value}\n`;
  }
  return block;
}

/** Returns the name and value pairs of a header block. */
export function headPairs(block: string): [string, string][] {
  const pairs: [string, string][] = [];
  for (let start = 0; start < block.length;) {
    const found = block.indexOf('\n', start);
    const end = found < 0 ? block.length : found;
    const colon = block.indexOf(':', start);
    if (colon >= 0 && colon < end) {
      pairs.push([block.slice(start, colon), block.slice(colon + 1, end).trim()]);
    }
    start = end + 1;
  }
  return pairs;
}

/** Returns `url` and those of `references` that have its origin, without fragments. */
export function ownUrls(url: string, references: readonly string[]): string[] {
  const target = new URL(url);
  const found = ['', ...references].map((reference) => resolve(reference, target));
  const own = found.filter((one) => one?.origin === target.origin);
  return [...new Set(own.map((one) => one!.href))];
}

function resolve(reference: string, base: URL): URL | undefined {
  try {
    const url = new URL(reference, base);
    url.hash = '';
    return url;
  } catch {
    return undefined;
  }
}
