/** Finds out whether a wrapped function is called as a method, and identifies the instance. */

let instances = 0;
const ids = new WeakMap<object, string>();

/**
 * Returns an id of an instance. It is also unique among processes, because another process may read
 * the persisted entries. It does not keep the instance alive.
 */
export function instanceId(instance: unknown): string {
  if (Object(instance) !== instance) {
    return '0';
  }
  const key = instance as object;
  let id = ids.get(key);
  if (id === undefined) {
    id = `${++instances}${Math.random().toString(36).slice(1)}`;
    ids.set(key, id);
  }
  return id;
}

/** Parts of a function's source that may use `this`, and sources that cannot be read. */
const THIS = /\b(?:this|super|eval)\b|\[(?:native |byte)code/;

/**
 * The wrapped function of each function. If a function was wrapped twice, both belong to a method.
 */
const around = new WeakMap<object, object>();

/** Records that `wrapped` calls `fn`. */
export function noteWrap(fn: object, wrapped: object): void {
  around.set(fn, wrapped);
}

/** Marks a prototype that has the function. */
const HAS = -1;

/** The classes that have a wrapped function as a method. */
export class Methods {
  /** Whether the results may differ between instances. */
  readonly usesThis: boolean;
  /**
   * `HAS` for prototypes with the function; for others their number of names, as it may be added
   * later.
   */
  #known: WeakMap<object, number> | undefined;

  /** `fn` is the function that is wrapped. */
  constructor(fn: unknown) {
    this.usesThis = THIS.test(String(fn));
  }

  /** Whether `self` inherits `wrapped` from its class or from another prototype. */
  has(self: unknown, wrapped: object): boolean {
    const prototype = this.usesThis && Object(self) === self ? prototypeOf(self as object) : null;
    if (prototype === null) {
      return false;
    }
    this.#known ??= new WeakMap();
    const known = this.#known.get(prototype);
    const count = known === HAS ? HAS : Reflect.ownKeys(prototype).length;
    if (known === count) {
      return known === HAS;
    }
    let one: object | undefined = wrapped;
    while (one !== undefined && !isOn(prototype, one)) {
      one = around.get(one);
    }
    this.#known.set(prototype, one === undefined ? count : HAS);
    return one !== undefined;
  }
}

const prototypeOf: (of: object) => object | null = Object.getPrototypeOf;

/** Whether a prototype, or one that it inherits from, has the property value `value`. */
function isOn(prototype: object | null, value: unknown): boolean {
  return (
    prototype !== null &&
    (Reflect.ownKeys(prototype).some(
      (name) => Object.getOwnPropertyDescriptor(prototype, name)!.value === value,
    ) ||
      isOn(prototypeOf(prototype), value))
  );
}
