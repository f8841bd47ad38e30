/**
 * Reports which of the visitor's fields an app reads from an object or a list that has them.
 *
 * V8 keeps what an object's own accessors and prototype refer to until a full collection. So they
 * do not refer to the object, but get it with each read.
 */

import { VISITOR_FIELDS } from '../http/rules/harmless.js';
import { interceptField, interceptItems, prototypeWith } from './intercept.js';
import { lowerCaseOf } from './removed-fields.js';

/** Of `Forwarded`, the key leaves out the part with the address. */
export const WATCHED = /* @__PURE__ */ new Set(
  /* @__PURE__ */ [...VISITOR_FIELDS, 'forwarded'].flatMap((names) => names.split(' ')),
);

/** Who learns of the reads. */
export interface ReadListener {
  /** Counts reads of a name. A negative `count` takes back those of a copy. */
  note(name: string, count?: number): void;
}

/** Who learns of the reads of one object. */
export interface ObjectListener extends ReadListener {
  /** Whether this is that object, and not one that has got its accessors. */
  isOf(target: object): boolean;
}

const INSPECT = /* @__PURE__ */ Symbol.for('nodejs.util.inspect.custom');

/** With fewer fields, a handler may well read all of them in their order. */
const COPIED_FIELDS_MIN = 3;

/** Copies leave out the pseudo-fields of HTTP/2. */
const isCopied = (name: string): boolean => !name.startsWith(':');

/** Reports the reads of an object's fields, and of the names that it lacks. */
export function interceptRecord(fields: object, listener: ObjectListener): void {
  const names = Object.keys(fields);
  if (names.some((name) => WATCHED.has(name))) {
    const keys = names.filter(isCopied);
    const reads = new FieldReads(keys, listener);
    for (const key of keys) {
      interceptField(fields, key, reads);
    }
  }
  const traps = new AbsentReads(listener);
  Object.setPrototypeOf(fields, prototypeWith(Reflect.getPrototypeOf(fields), traps));
}

/** Reports the reads of the values in a list such as Node's `rawHeaders`. */
export function interceptList(list: readonly string[], listener: ObjectListener): void {
  const keys: string[] = [];
  let hasWatched = false;
  for (let at = 0; at < list.length; at += 2) {
    const name = lowerCaseOf(list[at]!);
    const isWatched = WATCHED.has(name);
    hasWatched ||= isWatched;
    // The first values and the last one suffice to tell a copy.
    if (isWatched || (isCopied(name) && (keys.length < 2 || at === list.length - 2))) {
      keys.push(String(at + 1));
    }
  }
  if (hasWatched) {
    interceptItems(list, keys, new FieldReads(keys, listener, list));
    Object.defineProperties(list, LIST_METHODS);
  }
}

/** Returns a method that searches a copy, so that it does not read the values that it passes. */
function searching(method: 'indexOf' | 'findIndex'): PropertyDescriptor {
  function value(this: readonly string[], ...given: unknown[]): number {
    const copy = [...this];
    const at = Reflect.apply(copy[method], copy, given) as number;
    if (at % 2 === 1) {
      // It has found a value, and not a name.
      Reflect.get(this, at);
    }
    return at;
  }
  return { value, configurable: true, writable: true };
}

const LIST_METHODS = /* @__PURE__ */ (() => ({
  indexOf: searching('indexOf'),
  findIndex: searching('findIndex'),
  [INSPECT]: { value: plainList, configurable: true },
}))();

/** Otherwise `console.log` would show `[Getter/Setter]` for each value. */
function plainList(this: readonly string[]): string[] {
  return [...this];
}

function plainRecord(this: object): object {
  return { ...this };
}

/** The traps of the prototype of an object with fields. */
class AbsentReads implements ProxyHandler<object> {
  readonly #listener: ReadListener;

  constructor(listener: ReadListener) {
    this.#listener = listener;
  }

  get(parent: object, name: string | symbol, receiver: unknown): unknown {
    if (typeof name === 'string') {
      this.#listener.note(name);
    }
    return name === INSPECT ? plainRecord : Reflect.get(parent, name, receiver);
  }

  has(parent: object, name: string | symbol): boolean {
    this.#listener.note(String(name));
    return name in parent;
  }
}

/**
 * Reports the reads of some keys. It takes back those of a copy, which reads each key in turn, and
 * all equally often.
 */
class FieldReads {
  readonly #listener: ObjectListener;
  /** Set if the keys are those of a list, whose accessors are shared. */
  readonly #list: readonly string[] | undefined;
  /** The keys when the last sequence of reads began, and how often it has read each so far. */
  #keys: readonly string[];
  #counts: number[] = [];
  readonly #allKeys: readonly string[];
  /** How often a copy that has just ended may read its last key again. */
  #repeatsLeft = 0;

  constructor(keys: readonly string[], listener: ObjectListener, list?: readonly string[]) {
    this.#list = list;
    this.#listener = listener;
    this.#keys = keys;
    this.#allKeys = keys;
  }

  onRead(key: string, receiver: object): void {
    if (this.#repeatsLeft > 0 && key === this.#keys.at(-1)) {
      this.#repeatsLeft--;
      return;
    }
    this.#note(key, 1);
    this.#repeatsLeft = 0;
    const at = this.#counts.length;
    if (at > 0 && key === this.#keys[at - 1]) {
      this.#counts[at - 1]!++;
    } else if (at === 0 || key !== this.#keys[at]) {
      const fields = this.#list ?? receiver;
      const isKnown = this.#listener.isOf(fields);
      this.#keys = this.#allKeys.filter((it) => !isKnown || Object.hasOwn(fields, it));
      this.#counts = key === this.#keys[0] ? [1] : [];
    } else if (at < this.#keys.length - 1) {
      this.#counts.push(1);
    } else {
      this.#endCopy();
    }
  }

  #endCopy(): void {
    const keys = this.#keys;
    const each = Math.min(...this.#counts);
    this.#counts = [];
    if (keys.length >= COPIED_FIELDS_MIN) {
      for (const key of keys) {
        this.#note(key, key === keys.at(-1) ? -1 : -each);
      }
      this.#repeatsLeft = each - 1;
    }
  }

  /** In a list, the name stands before the value, wherever the app has moved both. */
  #note(key: string, count: number): void {
    const name = this.#list === undefined ? key : lowerCaseOf(String(this.#list[Number(key) - 1]));
    this.#listener.note(name, count);
  }
}
