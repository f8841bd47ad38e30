/**
 * Makes the read of a removed field throw, so that an app does not silently lose a restriction by
 * country. It works through the prototype of `headers`, so a copy of all fields does not throw.
 */

import { Existing } from '../existing.js';
import { prototypeWith } from '../intercept.js';
import { refuseRead, type Cleaner } from './cleaner.js';

/** What a request of Node has lost. */
export interface Lost {
  /** The names and the former values of its changed fields. */
  readonly fields: readonly (readonly [name: string, value: unknown])[];
  readonly socket: { readonly destroyed?: boolean } | null | undefined;
  readonly response: { readonly writableEnded?: boolean } | undefined;
}

/** Notes on an object with fields what they have lost. */
class Guarded extends Existing {
  readonly #lost: Lost | undefined;

  constructor(fields: object, lost: Lost | undefined) {
    super(fields);
    this.#lost = lost;
  }

  static has(fields: object): boolean {
    return #lost in fields;
  }

  static lostOf(fields: object): Lost | undefined {
    return #lost in fields ? fields.#lost : undefined;
  }
}

/** Returns what an object with fields has lost, if that was passed to {@link guardFields}. */
export const lostOf = (fields: object): Lost | undefined => Guarded.lostOf(fields);

/** For each cleaner, the new prototypes by the former ones. Sharing them keeps reads fast. */
const prototypes = /* @__PURE__ */ new WeakMap<Cleaner, WeakMap<object, object>>();

/** Guards an object with cleaned fields. With `lost`, loggers get their values in the end. */
export function guardFields(cleaner: Cleaner, fields: object, lost?: Lost): void {
  if (Guarded.has(fields) || !Object.isExtensible(fields)) {
    return;
  }
  new Guarded(fields, lost);
  const parent = Reflect.getPrototypeOf(fields);
  const known = prototypes.get(cleaner) ?? new WeakMap<object, object>();
  let prototype = known.get(parent ?? cleaner);
  if (prototype === undefined) {
    prototype = prototypeWith(parent, trapsOf(cleaner));
    prototypes.set(cleaner, known.set(parent ?? cleaner, prototype));
  }
  Reflect.setPrototypeOf(fields, prototype);
}

function trapsOf(cleaner: Cleaner): ProxyHandler<object> {
  return {
    get(parent, name, fields: object) {
      if (typeof name !== 'string' || !cleaner.mayRemove(name)) {
        return Reflect.get(parent, name, fields) as unknown;
      }
      const lost = lostOf(fields);
      if (lost?.response?.writableEnded === true) {
        const field = lost.fields.find(([it]) => it === name);
        return field === undefined ? (Reflect.get(parent, name, fields) as unknown) : field[1];
      }
      // A logger also runs when its client has left, and an error there would end the process.
      if (cleaner.forbids(name) && lost?.socket?.destroyed !== true) {
        refuseRead(name);
      }
      return Reflect.get(parent, name, fields) as unknown;
    },
    // So code that first asks whether the field is there goes on to read it.
    has: (parent, name) => (typeof name === 'string' && cleaner.forbids(name)) || name in parent,
  };
}
