/**
 * Ways to learn that an app reads a part of its request. The objects keep their identity and their
 * values, so that references from before still work, and so does `structuredClone`, which refuses
 * a `Proxy`.
 */

import { memoized } from '../base/memoized.js';

/** Answers the read of a property. `get` returns its value. */
export type Reader = (get: () => unknown) => unknown;

/** Lets `read` answer the reads of a property, if `target` has it. */
export function interceptProperty(target: object, name: string, read: Reader): void {
  const own = Object.getOwnPropertyDescriptor(target, name);
  const found = own ?? inheritedDescriptorOf(target, name);
  if (found === undefined) {
    return;
  }
  let accessors = accessorsOf(name);
  while (accessors.key in target) {
    accessors = accessors.next;
  }
  const { key, get, set } = accessors;
  if (Reflect.defineProperty(target, key, { value: { found, read }, configurable: true })) {
    const enumerable = own?.enumerable === true;
    Reflect.defineProperty(target, name, { configurable: true, enumerable, get, set });
  }
}

type Intercepted = Record<symbol, { readonly found: PropertyDescriptor; readonly read: Reader }>;

/**
 * The accessors of one name, for all objects. With accessors of its own, V8 would turn each request
 * and each socket into a hash table of some kilobytes.
 */
class SharedAccessors {
  /** Under this key, an object has the former property and its reader. */
  readonly key: symbol;
  readonly get: (this: Intercepted) => unknown;
  readonly set: (this: Intercepted, value: unknown) => void;
  readonly #name: string;
  #next: SharedAccessors | undefined;

  constructor(name: string) {
    const key = Symbol(`tidecache.${name}`);
    this.#name = name;
    this.key = key;
    this.get = function () {
      const { found, read } = this[key]!;
      return read(() => valueOf(found, this));
    };
    this.set = function (value) {
      assign(this[key]!.found, this, name, value);
    };
  }

  /** Those for a property that is intercepted already. */
  get next(): SharedAccessors {
    this.#next ??= new SharedAccessors(this.#name);
    return this.#next;
  }
}

const accessorsOf = /* @__PURE__ */ memoized((name) => new SharedAccessors(name));

/** Who learns of the reads of some keys. */
interface KeyListener {
  onRead(key: string, receiver: object): void;
}

/** Under this key, a list has its listener, and its former items in the order of their keys. */
const ITEMS = /* @__PURE__ */ Symbol('tidecache.items');
interface WithItems {
  readonly [ITEMS]: {
    readonly keys: readonly string[];
    readonly found: readonly PropertyDescriptor[];
    readonly listener: KeyListener;
  };
}

/** Tells `listener` of each read of some items. */
export function interceptItems(list: object, keys: readonly string[], listener: KeyListener): void {
  if (ITEMS in list) {
    // It is a `Proxy` of a list that is intercepted already.
    for (const key of keys) {
      interceptField(list, key, listener);
    }
    return;
  }
  const found = keys.map((key) => Object.getOwnPropertyDescriptor(list, key)!);
  Object.defineProperty(list, ITEMS, { value: { keys, found, listener } });
  for (const key of keys) {
    Reflect.defineProperty(list, key, accessorsOfItem(key));
  }
}

/** All lists share them, since V8 would keep a list's own until a full collection. */
const accessorsOfItem = /* @__PURE__ */ memoized((key): PropertyDescriptor => {
  const foundIn = ({ [ITEMS]: { keys, found } }: WithItems): PropertyDescriptor =>
    found[keys.indexOf(key)]!;
  return {
    get(this: WithItems): unknown {
      this[ITEMS].listener.onRead(key, this);
      return valueOf(foundIn(this), this);
    },
    set(this: WithItems, value: unknown): void {
      assign(foundIn(this), this, key, value);
    },
  };
});

/**
 * Tells `listener` of each read of an own property. It is for an object with fields, which can take
 * no symbol, since `new Headers` would refuse it.
 */
export function interceptField(target: object, key: string, listener: KeyListener): void {
  const found = Object.getOwnPropertyDescriptor(target, key)!;
  Reflect.defineProperty(target, key, {
    get(this: object): unknown {
      listener.onRead(key, this);
      return valueOf(found, this);
    },
    set(this: object, value: unknown): void {
      assign(found, this, key, value);
    },
  });
}

const valueOf = (found: PropertyDescriptor, receiver: object): unknown =>
  'value' in found ? found.value : found.get?.call(receiver);

/** `receiver` may inherit from the intercepted object, as a request for a part of a page does. */
function assign(found: PropertyDescriptor, receiver: object, name: string, value: unknown): void {
  if (!('value' in found)) {
    found.set?.call(receiver, value);
  } else if (Object.hasOwn(receiver, name)) {
    found.value = value;
  } else {
    Reflect.defineProperty(receiver, name, { ...found, value });
  }
}

function inheritedDescriptorOf(target: object, name: string): PropertyDescriptor | undefined {
  const parent = Object.getPrototypeOf(target) as object | null;
  return parent === null
    ? undefined
    : (Object.getOwnPropertyDescriptor(parent, name) ?? inheritedDescriptorOf(parent, name));
}

/** Calls `listener` after each `get` and `has` of `headers`, with the name in lower case. */
export function interceptLookups(
  headers: Headers,
  listener: (name: string, result: unknown) => void,
): void {
  for (const method of ['get', 'has'] as const) {
    const lookUp = headers[method].bind(headers);
    const value = (name: unknown): unknown => {
      const result = lookUp(name as string);
      listener(String(name).toLowerCase(), result);
      return result;
    };
    Reflect.defineProperty(headers, method, { value, configurable: true, writable: true });
  }
}

/**
 * Returns a prototype that acts like `parent`, and whose `traps` see the names that an object
 * lacks. Accessors for those names would make `'referer' in headers` true.
 */
export function prototypeWith(parent: object | null, traps: ProxyHandler<object>): object {
  return new Proxy(parent ?? BARE, traps);
}

/** Libraries take an object for a plain one if its prototype has this constructor. */
const BARE = /* @__PURE__ */ Object.defineProperty(
  /* @__PURE__ */ Object.create(null) as object,
  'constructor',
  { value: Object, writable: true, configurable: true },
);
