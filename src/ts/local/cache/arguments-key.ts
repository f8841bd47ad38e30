/** Converts arguments to a key: equal for equal arguments, different for different ones. */

import { isA } from '../../base/platform.js';
import { describe, wrongType } from '../../base/errors.js';

/**
 * Returns a key for a list of arguments. Each value is written with its type and its length or an
 * end mark, so that different lists never give the same key.
 * @throws {TypeError} `ERR_CACHE_INVALID_ARGUMENT`: functions, symbols, class instances, cycles.
 */
export function argumentsKey(args: readonly unknown[]): string {
  return write(args, []);
}

function write(value: unknown, above: readonly object[]): string {
  switch (typeof value) {
    case 'string':
      return `s${value.length}:${value}`;
    case 'number':
      return `n${Object.is(value, -0) ? '-0' : String(value)};`;
    case 'bigint':
      return `b${String(value)};`;
    case 'boolean':
      return value ? 't' : 'f';
    case 'undefined':
      return 'u';
    case 'object':
      return value === null ? '0' : writeObject(value, above);
    case 'function':
    case 'symbol':
      throw unsupported(`${describe(value)} is among the arguments`);
  }
}

function writeObject(value: object, above: readonly object[]): string {
  if (above.includes(value)) {
    throw unsupported('the arguments contain themselves');
  }
  const path = [...above, value];
  const inner = (part: unknown): string => write(part, path);
  if (Array.isArray(value)) {
    return `[${Array.from(value, (_, at) => (at in value ? inner(value[at]) : '_')).join('')}]`;
  }
  const prototype = Object.getPrototypeOf(value) as object | null;
  // The prototype of plain objects, also of another realm.
  if (prototype === null || Object.hasOwn(prototype, 'isPrototypeOf')) {
    if (Object.getOwnPropertySymbols(value).length !== 0) {
      throw unsupported('an object with symbols for names is among the arguments');
    }
    const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${fields.map(([name, part]) => inner(name) + inner(part)).join('')}}`;
  }
  // Instances of a subclass may differ in further fields. The class `Date` itself is another one
  // where the time is a fake.
  if (isA(value, 'Date') && value.constructor.name === 'Date') {
    return `d${value.getTime()};`;
  }
  if (Object.hasOwn(prototype, Symbol.toStringTag)) {
    if (isA(value, 'Map')) {
      return `(${[...value].map(inner).join('')})`;
    }
    if (isA(value, 'Set')) {
      return `<${[...value].map(inner).join('')}>`;
    }
    if (isA(value, 'URL')) {
      return `l${inner(value.href)}`;
    }
  }
  const { constructor: Class } = value as { constructor?: { name?: string } };
  throw unsupported(`an instance of ${Class?.name ?? 'a class'} is among the arguments`);
}

function unsupported(reason: string): TypeError {
  return wrongType(`${reason}, which default keys do not support; give the option 'key'`);
}
