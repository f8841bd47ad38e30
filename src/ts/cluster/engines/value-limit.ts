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

/** Checks the option. */
export function readValueLimit(size: ByteSize = VALUE_BYTES_DEFAULT): ValueLimit {
  const maxValueBytes = readBytes(size, 'maxValueBytes');
  if (maxValueBytes < VALUE_BYTES_MIN || maxValueBytes > VALUE_BYTES_MAX) {
    throw outOfRange(
      `maxValueBytes is ${describe(size)}; pass from 1 KiB to 128 MiB, such as '20MB'`,
    );
  }
  return { maxValueBytes, tooLargeRemedy: "raise the engine's maxValueBytes, up to 128 MiB" };
}
