/** Changes a request of Node in every place where it has its fields and its target. */

import { CLEANED } from '../../base/symbols.js';
import { changeEventFields, changeEventQuery, eventOf } from '../lambda-event.js';
import { lowerCaseOf } from '../removed-fields.js';
import type { Cleaner, FieldChanges } from './cleaner.js';
import type { CookieFilter } from './cookies.js';
import { guardFields, type Lost } from './guard.js';

/** A request of Node. Imitations have only `headers`. */
export interface NodeMessage {
  readonly headers: Record<string, string | string[] | undefined>;
  readonly headersDistinct?: object;
  readonly rawHeaders?: string[];
  readonly socket?: { readonly destroyed?: boolean } | null;
  url?: string;
  originalUrl?: string;
  [CLEANED]?: true;
}

/** Filters the cookies of a request. No empty header remains, since that counts as one. */
export function filterCookies(request: NodeMessage, filter: CookieFilter): void {
  const { headers, rawHeaders = [] } = request;
  const isCookie = (name: string, at: number): boolean => at % 2 === 0 && /^cookie$/i.test(name);
  if (headers['cookie'] !== undefined || rawHeaders.some(isCookie)) {
    const kept = filter([headers['cookie'] ?? []].flat().join('; '));
    changeFields(request, new Map([['cookie', kept]]));
  }
}

/** Whether a `cleanRequest` has cleaned a request. Further ones leave it alone. */
export const isCleaned = (request: object): boolean => CLEANED in request;

/** Cleans the fields of a request. Once `response` has ended, loggers can read them by name. */
export function cleanFields(cleaner: Cleaner, request: NodeMessage, response: unknown): void {
  const { headers, socket } = request;
  const changes = cleaner.changesOf(headers);
  const fields: [string, unknown][] = [];
  for (const name of changes.keys()) {
    if (name !== 'cookie') {
      fields.push([name, headers[name]]);
    }
  }
  request[CLEANED] = true;
  const lost = { fields, socket, response: response as Lost['response'] };
  // First, since V8 makes a new class for each object that gets a prototype after a `delete`.
  guardFields(cleaner, headers, lost);
  changeFields(request, changes);
}

/** Cleans the query of a request. */
export function cleanTarget({ cleanUrl }: Cleaner, request: NodeMessage): void {
  const { url, originalUrl } = request;
  if (url?.includes('?') === true) {
    request.url = cleanUrl(url);
  }
  if (originalUrl?.includes('?') === true) {
    request.originalUrl = originalUrl === url ? request.url! : cleanUrl(originalUrl);
  }
  const event = eventOf(request);
  if (event !== undefined) {
    changeEventQuery(event, cleanUrl);
  }
}

/** Node builds `headersDistinct` at its first use, and fails if `rawHeaders` is shorter by then. */
const DISTINCT = {
  configurable: true,
  get(this: NodeMessage): object {
    const { rawHeaders = [] } = this;
    const fields = Object.create(null) as Record<string, string[] | undefined>;
    for (let at = 0; at < rawHeaders.length; at += 2) {
      (fields[lowerCaseOf(rawHeaders[at]!)] ??= []).push(rawHeaders[at + 1]!);
    }
    DISTINCT.set.call(this, fields);
    return fields;
  },
  set(this: NodeMessage, value: object): void {
    Reflect.defineProperty(this, 'headersDistinct', { value, configurable: true, writable: true });
  },
};

function changeFields(request: NodeMessage, changes: FieldChanges): void {
  const { headers, rawHeaders = [] } = request;
  if ('headersDistinct' in request) {
    Reflect.defineProperty(request, 'headersDistinct', DISTINCT);
  }
  const spellings = new Map<string, string>();
  let length = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const spelling = rawHeaders[at]!;
    const name = lowerCaseOf(spelling);
    const value = changes.get(name);
    if (value === undefined) {
      rawHeaders[length++] = spelling;
      rawHeaders[length++] = rawHeaders[at + 1]!;
    } else if (value !== '') {
      spellings.set(name, spelling);
    }
  }
  rawHeaders.length = length;
  for (const [name, value] of changes) {
    if (value === '') {
      Reflect.deleteProperty(headers, name);
    } else {
      headers[name] = value;
      rawHeaders.push(spellings.get(name) ?? name, value);
    }
  }
  const event = eventOf(request);
  if (event !== undefined) {
    changeEventFields(event, changes);
  }
}
