/** The error class for values that cannot be encoded, and for data that cannot be decoded. */

import { CacheError, branded } from './errors.js';

/**
 * A value that cannot be encoded, bytes that cannot be decoded (`ERR_CACHE_SERIALIZATION`), or a
 * snapshot that is damaged or of another format (`ERR_CACHE_SNAPSHOT`).
 */
export class CacheSerializationError extends CacheError {
  static {
    branded(this, 'CacheSerializationError');
  }
}
