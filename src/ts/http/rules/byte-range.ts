/** `Range` for whole responses, without the module. */

import type { RangePlan } from './rule-types.js';

/** Returns the part of a body of `length` bytes that the value of a `Range` field names. */
export function byteRange(range: string, length: number): RangePlan {
  const [, from, to] = /^bytes= *(\d*)-(\d*)$/i.exec(range) ?? [];
  if (from && to ? Number(from) > Number(to) : !(from || to)) {
    return { kind: 'whole' };
  }
  const start = from ? Number(from) : Math.max(0, length - Number(to));
  const end = from && to ? Math.min(length, Number(to) + 1) : length;
  return start < end
    ? { kind: 'part', start, end, contentRange: `bytes ${start}-${end - 1}/${length}` }
    : { kind: 'unsatisfiable', contentRange: `bytes */${length}` };
}
