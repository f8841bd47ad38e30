/** Reads the lifetime of a response, for the adapters that have no WebAssembly module. */

import type { FieldMap } from './field-map.js';

/** The directives of `Cache-Control`, by their names in lower case. */
export type Directives = ReadonlyMap<string, string>;

/** The longest lifetime that counts. */
export const YEAR_MS = 365 * 86_400_000;

const DIRECTIVE = /([^\s,=]+)\s*(?:=\s*("(?:[^"\\]|\\.)*"?|[^,]*))?/g;

/** Returns the directives of `Cache-Control`. Of two with one name, the first counts. */
export function directivesOf(control: string): Directives {
  const directives = new Map<string, string>();
  // `matchAll` would copy the expression for each response.
  for (let match; (match = DIRECTIVE.exec(control));) {
    const name = match[1]!.toLowerCase();
    directives.set(name, directives.get(name) ?? match[2] ?? '');
  }
  return directives;
}

/** Whether a `Cache-Control` keeps a response from answering other requests. */
export function forbidsReuse(control: string | null): boolean {
  return /private|no-store|no-cache/i.test(control ?? '');
}

/** Returns the milliseconds of a number of seconds; 0 if it is missing or invalid. */
export function spanOf(seconds: string | null | undefined): number {
  return Math.min(1000 * Number(/^"?(\d+)"?\s*$/.exec(seconds ?? '')?.[1] ?? 0), YEAR_MS);
}

/** Returns the lifetime in a shared cache, in milliseconds (RFC 9111, 4.2.1). */
export function lifetimeOf(directives: Directives, headers: FieldMap): number {
  const seconds = directives.get('s-maxage') ?? directives.get('max-age');
  if (seconds !== undefined) {
    return spanOf(seconds);
  }
  return timeOf(headers.get('expires')) - (timeOf(headers.get('date')) || Date.now()) || 0;
}

/** Returns the time of an HTTP date, or NaN. `Date.parse` alone takes `3600` for a year. */
export function timeOf(date: unknown): number {
  return typeof date === 'string' && date.endsWith(' GMT') ? Date.parse(date) : NaN;
}
