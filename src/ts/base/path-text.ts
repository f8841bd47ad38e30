/**
 * Paths of keys as unique texts. The text of a key outside of namespaces is the key itself, unless
 * it begins with U+0000.
 */

import type { Path } from './extension.js';

/**
 * First character of all other texts. Then follow the length and name of each namespace, a dot, and
 * the key.
 */
const MARK = '\0';

/** Returns the text of a path. */
export function textOf(path: Path): string {
  const key = path.at(-1)!;
  if (path.length === 1 && !key.startsWith(MARK)) {
    return key;
  }
  const names = path.slice(0, -1).map((name) => `${name.length}:${name}`);
  return `${MARK}${names.join('')}.${key}`;
}

/**
 * Returns the path that a text stands for.
 * @throws {RangeError} The text stands for no path.
 */
export function pathOf(text: string): Path {
  if (!text.startsWith(MARK)) {
    return [text];
  }
  const path: string[] = [];
  let at = 1;
  while (text[at] !== '.') {
    const [head, length] = /^(\d+):/.exec(text.slice(at, at + 20)) ?? [];
    if (head === undefined || at + head.length + Number(length) >= text.length) {
      throw new RangeError('a key has no valid path');
    }
    const start = at + head.length;
    at = start + Number(length);
    path.push(text.slice(start, at));
  }
  path.push(text.slice(at + 1));
  return path;
}
