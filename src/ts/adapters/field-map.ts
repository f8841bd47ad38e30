/** Header fields for the adapters of Hono and Fastify. */

import { memoized } from '../base/memoized.js';
import { headPairs, isValidField, type Field } from '../http/rules/fields.js';

/** The fields of a message of Node. */
export type NodeFields = Record<string, number | string | string[] | undefined>;

/** The fields that concern one connection, and not the message. */
export const OF_CONNECTION = new Set([
  'connection',
  'keep-alive',
  'transfer-encoding',
  'te',
  'trailer',
  'upgrade',
]);

/**
 * Fields by their names in lower case. Unlike `Headers` it neither checks nor sorts them, which
 * would be most of the cost of a hit.
 */
export class FieldMap {
  /** All fields but `Set-Cookie`. */
  readonly values = new Map<string, string>();
  /** The values of `Set-Cookie`, which cannot be joined. */
  cookies: readonly string[] = [];

  /** Returns a copy of the fields. */
  static of(headers: Headers | FieldMap | undefined): FieldMap {
    return new FieldMap().appendAll(headers);
  }

  /** Returns the fields of a header block. */
  static ofBlock(block: string): FieldMap {
    const fields = new FieldMap();
    for (const pair of headPairs(block)) {
      fields.append(pair[0], pair[1]);
    }
    return fields;
  }

  /** Returns the fields of a message of Node. */
  static ofNode(given: NodeFields): FieldMap {
    const fields = new FieldMap();
    forEachOfNode(given, (value, name) => {
      fields.append(name, value);
    });
    return fields;
  }

  /** Returns the value of a field other than `Set-Cookie`. */
  get(name: string): string | null {
    return this.values.get(name) ?? null;
  }

  /** Whether both set the same cookies. */
  hasCookiesOf({ cookies }: FieldMap): boolean {
    return (
      cookies.length === this.cookies.length && cookies.every((one, at) => one === this.cookies[at])
    );
  }

  /** Adds a value to a field. */
  append(name: string, value: string): void {
    if (name === 'set-cookie') {
      this.cookies = [...this.cookies, value];
    } else {
      const old = this.values.get(name);
      this.values.set(name, old === undefined ? value : `${old}, ${value}`);
    }
  }

  /** Adds the values of other fields. */
  appendAll(headers: Headers | FieldMap | undefined): this {
    headers?.forEach((value, name) => {
      this.append(name, value);
    });
    return this;
  }

  /** Calls `visit` for each field, and for each cookie. */
  forEach(visit: (value: string, name: string) => void): void {
    this.values.forEach(visit);
    for (const cookie of this.cookies) {
      visit(cookie, 'set-cookie');
    }
  }

  /** Returns the fields for a `Request` or a `Response`. */
  toPairs(): [string, string][] {
    const pairs: [string, string][] = [];
    this.forEach((value, name) => pairs.push([name, value]));
    return pairs;
  }

  /** Returns the header block. */
  toBlock(): string {
    let block = '';
    this.forEach((value, name) => (block += `${name}:${inOneLine(value)}\n`));
    return block;
  }
}

/** Returns the fields of a request of Node, or `undefined` if a value has no text. */
export function listOfNode(given: NodeFields): Field[] | undefined {
  const fields: Field[] = [];
  try {
    forEachOfNode(given, (value, name) => fields.push([name, inOneLine(value)]));
  } catch {
    // A hook has set an object without a prototype.
    return undefined;
  }
  return fields;
}

/** Whether a `Request` can have all fields of a header block. */
export const isValidBlock = (block: string): boolean => headPairs(block).every(isValidField);

/** Returns a name in lower case; false for a hop-by-hop field or a pseudo-field of HTTP/2. */
const ownNameOf = /* @__PURE__ */ memoized(
  (name) => name[0] !== ':' && !OF_CONNECTION.has(name) && name.toLowerCase(),
);

/** Visits the fields of the message itself. */
function forEachOfNode(given: NodeFields, visit: (value: string, name: string) => void): void {
  for (const name of Object.keys(given)) {
    const value = given[name] ?? [];
    const ownName = ownNameOf(name);
    if (ownName === false) {
      continue;
    }
    if (Array.isArray(value)) {
      for (const one of value as unknown[]) {
        visit(String(one), ownName);
      }
    } else {
      visit(String(value), ownName);
    }
  }
}

/** A line feed that a program has put into a value must not begin another field. */
function inOneLine(value: string): string {
  return value.includes('\n') ? value.replaceAll('\n', ' ') : value;
}
