/** Converts between header fields as Node's `http` has them and header blocks for the rules. */

import { headPairs } from './rules.js';

/** The value of a field. An array has one element for each line. */
export type NodeValue = string | number | readonly string[];

/** Header fields by their names in lower case. */
export type NodeHeaders = Readonly<Record<string, NodeValue | undefined>>;

/** Returns the header block, with a line for each element of an array. */
export function blockOf(headers: NodeHeaders): string {
  let block = '';
  for (const [name, value] of Object.entries(headers)) {
    for (const line of linesOf(value)) {
      block += `${name}:${line}\n`;
    }
  }
  return block;
}

/**
 * Returns the fields of a block that was made of `sources`. A field is an array if it is one in a
 * source, since the lines of `Set-Cookie` cannot be joined (RFC 9110, 5.3).
 */
export function fieldsOf(block: string, ...sources: readonly NodeHeaders[]): NodeHeaders {
  const fields = new Map<string, string | string[]>();
  for (const [name, line] of headPairs(block)) {
    const lines = [...linesOf(fields.get(name)), line] as string[];
    const isArray = sources.some((source) => Array.isArray(source[name]));
    fields.set(name, isArray ? lines : lines.join(', '));
  }
  return Object.fromEntries(fields);
}

/** Returns the lines of a field joined by commas, `''` for a missing one. */
export function textOf(value: NodeValue | undefined): string {
  return linesOf(value).join(', ');
}

function linesOf(value: NodeValue = []): readonly (string | number)[] {
  return Array.isArray(value) ? (value as readonly string[]) : [value as string | number];
}
