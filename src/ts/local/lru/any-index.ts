/**
 * An index from keys of any type to slots. Strings are in a hash table as in other caches; other
 * keys are in a `Map`, which compares them as lru-cache does.
 */

import { hashOf } from '../../base/hash.js';
import { HashIndex } from '../slots/hash-index.js';

/** An index of keys of any type. */
export class AnyIndex extends HashIndex {
  /** The keys that are no strings. `find` does not look here. */
  others: Map<unknown, number> | undefined;

  override hash(key: string): number {
    return typeof key === 'string' ? super.hash(key) : 0;
  }

  override policyHash(key: string): number {
    return typeof key === 'string' ? super.policyHash(key) : hashOf(textOf(key), this.seed);
  }

  override put(key: string, slot: number, hash?: number): void {
    if (typeof key === 'string') {
      super.put(key, slot, hash);
    } else {
      (this.others ??= new Map()).set(key, slot);
    }
  }

  override delete(key: string, slot: number, hash?: number): void {
    if (typeof key === 'string') {
      super.delete(key, slot, hash);
    } else {
      this.others?.delete(key);
    }
  }

  override clear(): void {
    super.clear();
    this.others = undefined;
  }
}

/** A number for each object that was a key, so that policies recognise it. */
const numbers = new WeakMap<object, number>();
let numbered = 0;

/**
 * Returns a text for a key that is not a string. If two keys have the same text, policies add up
 * their uses.
 */
function textOf(key: unknown): string {
  if ((typeof key !== 'object' && typeof key !== 'function') || key === null) {
    return `${typeof key} ${String(key)}`;
  }
  let number = numbers.get(key);
  if (number === undefined) {
    number = ++numbered;
    numbers.set(key, number);
  }
  return `object ${number}`;
}
