/**
 * The error classes of `tidecache/cluster`. Other entries export them too, so that a program can
 * catch them with `instanceof`, which compares names: see {@link CacheError}.
 */

import { branded, CacheError } from './errors.js';

/** Why the answer of a node did not count. */
export interface NodeCause {
  /** The id of the node. */
  readonly node: string;
  /**
   * `timeout`: no answer in time; `pending`: no answer yet when the operation failed; `refused`: it
   * refused the command; `busy`: it is overloaded; `auth`: it does not accept the token; `clock`:
   * its clock is too far off; `epoch`: it is in another epoch; `open`: there is no connection to
   * it.
   */
  readonly state: 'timeout' | 'pending' | 'refused' | 'busy' | 'auth' | 'clock' | 'epoch' | 'open';
  /** Milliseconds from the request until this was known. */
  readonly ms: number;
  /** The node's own explanation, if it has refused this client; or why TLS has failed. */
  readonly reason?: string;
}

/** Of `tidecache/cluster`: a node or an engine cannot be reached or refuses an operation. */
export class CacheConnectionError extends CacheError {
  /** The id of the node, if it is about one. */
  declare readonly node?: string;

  static {
    branded(this, 'CacheConnectionError');
  }
}

/** Of `tidecache/cluster`: too few nodes answered. */
export class CacheQuorumError extends CacheConnectionError {
  /** The operation that failed. */
  declare readonly operation: 'read' | 'write';
  /** How many answers were needed. */
  declare readonly required: number;
  /** How many answers there were. */
  declare readonly received: number;
  /** Whether the operation may still have taken effect, or may yet: true for writes. */
  declare readonly indeterminate: boolean;
  /** Why the answer of each node did not count. */
  declare readonly causes: readonly NodeCause[];

  static {
    branded(this, 'CacheQuorumError');
  }
}
