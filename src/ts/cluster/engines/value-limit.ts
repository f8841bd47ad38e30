/** The option `maxValueBytes` of the engines for Redis, SQLite and PostgreSQL. */

import { readBytes, type ByteSize } from '../../base/byte-size.js';
import { describe, outOfRange } from '../../base/errors.js';

/** The lowest limit. It leaves room for the cache's own rows, such as tag markers. */
export const VALUE_BYTES_MIN = 1024;
/** The default limit. */
export const VALUE_BYTES_DEFAULT = 1024 * 1024;
/** The highest limit. PostgreSQL sends a value as text, which has to fit into a string. */
const VALUE_BYTES_MAX = 128 * 1024 * 1024;

/** The limit of an engine's values. */
export interface ValueLimit {
  /** The longest value with its header, in bytes. */
  readonly maxValueBytes: number;
  /** What the error for a larger value tells the user to do, if the limit can be raised. */
  readonly tooLargeRemedy?: string | undefined;
}

/** A number of bytes, or text such as `'20MB'` or `'128MiB'`. */
export type ValueSize = ByteSize | `${number}${'KiB' | 'MiB'}`;

/** Converts the units in which the limits are stated to bytes. Other sizes stay as they are. */
function withoutBinaryUnit(size: ValueSize): ByteSize {
  const match = /^(\d+(?:\.\d+)?)(KiB|MiB)$/.exec(String(size));
  if (match === null) {
    return size as ByteSize;
  }
  return Number(match[1]) * (match[2] === 'KiB' ? 2 ** 10 : 2 ** 20);
}

/** Checks the option. */
export function readValueLimit(size: ValueSize = VALUE_BYTES_DEFAULT): ValueLimit {
  const maxValueBytes = readBytes(withoutBinaryUnit(size), 'maxValueBytes');
  if (maxValueBytes < VALUE_BYTES_MIN || maxValueBytes > VALUE_BYTES_MAX) {
    throw outOfRange(
      `maxValueBytes is ${describe(size)}; pass from 1 KiB to 128 MiB, such as '20MB'`,
    );
  }
  return { maxValueBytes, tooLargeRemedy: "raise the engine's maxValueBytes, up to 128 MiB" };
}
