/** The option value that `persist()` and `channel()` return. */

import { wrongType } from './errors.js';
import type { Attachable, Extension } from './extension.js';

/** Returns a value that can be attached to one cache only. */
export function once(make: () => Extension): Attachable {
  let isTaken = false;
  return {
    attach(): Extension {
      if (isTaken) {
        throw wrongType('this persist or channel belongs to a cache already; make another one');
      }
      isTaken = true;
      return make();
    },
  };
}
