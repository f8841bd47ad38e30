/** Header fields as text for the rules: a line `name:value` for each, with names in lower case. */

import { headBlock, headPairs } from './blocks.js';

/** The `Set-Cookie` lines of a header block. */
export const COOKIES = /^set-cookie:.*\n/gm;

/** Returns the fields as text, with a line for each `Set-Cookie`. */
export function headText(headers: Headers): string {
  let text = '';
  headers.forEach((value, name) => {
    text += `${name}:${value}\n`;
  });
  return text;
}

/** Returns the value of a field, or `undefined`. Several values are joined by commas. */
export function fieldOf(text: string, name: string): string | undefined {
  const values = headPairs(text).flatMap(([field, value]) => (field === name ? [value] : []));
  return values.length === 0 ? undefined : values.join(', ');
}

/** Returns `text` without the fields `names`. */
export function without(text: string, ...names: readonly string[]): string {
  return headBlock(headPairs(text).filter(([name]) => !names.includes(name)));
}
