/** Copies values for `clone: true`: `structuredClone`, with fixes where it loses information. */

import { buffers, isBuffer } from './platform.js';
import { warnOnce } from './warning.js';

/** An object or array, with the name of its class. */
interface Parts {
  [name: string | number]: unknown;
  constructor?: { name?: string };
}

/**
 * Returns a deep copy. Of a view only the visible part is copied, since the rest of its buffer may
 * belong to others. A `Buffer` stays a `Buffer`. If the methods of a class are lost, a warning is
 * logged. A `Buffer` inside a Map or a Set becomes a `Uint8Array`.
 */
export function copyOf<V>(value: V): V {
  const seen = new Set<unknown>();
  const correct = (from: Parts | undefined, to: Parts): unknown => {
    if (typeof to !== 'object' || to === null || seen.has(to)) {
      return to;
    }
    if (ArrayBuffer.isView(to)) {
      const isWhole = isBuffer(from) || (from === value && 'length' in to);
      const shown = isWhole ? (to as unknown as Uint8Array).slice() : to;
      return isBuffer(from) ? buffers()!.from(shown.buffer) : shown;
    }
    seen.add(to);
    const was = from?.constructor?.name;
    if (was !== undefined && was !== to.constructor?.name) {
      warnOnce(`clone: true loses the methods of ${was}; pass a function`);
    }
    for (const name of Array.isArray(to) ? to.keys() : Object.keys(to)) {
      const part = to[name];
      if (typeof part === 'object') {
        to[name] = correct(from?.[name] as Parts | undefined, part as Parts);
      }
    }
    return to;
  };
  return correct(value as Parts, structuredClone(value) as Parts) as V;
}
