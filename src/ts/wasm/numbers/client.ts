// Written by `cargo xtask numbers`.
// Change src/wasm/cluster.rs,
// src/wasm/turn_writer.rs,
// src/cluster/coordinator/event.rs,
// src/cluster/coordinator/health.rs,
// src/cluster/coordinator/link.rs.

/** Reads from one replica. */
export const READ_ONE = 0;
/** Reads from a quorum. */
export const READ_QUORUM = 1;
/** Reads from all replicas. */
export const READ_ALL = 2;
export const PUT = 3;
export const DELETE = 4;
export const TOUCH = 5;
/** Clears the namespace `key`. */
export const CLEAR = 6;
/** Reads, or gets the lease to load. */
export const LOAD = 7;
/** Stores a loaded value. From here on, `key` starts with the version of the lease. */
export const FILL = 8;
export const RELEASE = 9;
export const RENEW = 10;
/** Asks whether a lease is current. `value` is the instant at which it was granted, a double. */
export const CHECK = 11;
/** Gets the lease of a missing key, or a miss if that is taken. With `flags`, in one round trip. */
export const CLAIM = 12;
/** Names the marker of an entry that is written; `key` starts with its version. No outcome. */
export const NOTE_MARKER = 13;
/** Only time has passed. */
export const WAKE = 0;
/** The connection is open. `number` is its kind, `status` has a bit for each of its nodes. */
export const UP = 1;
/** It was lost or has failed. If `number` is 1, it is restored on request. */
export const DOWN = 2;
/** The node refuses the token. */
export const REFUSED = 3;
/** The send buffer is full (`number` is 1), or no longer. */
export const FULL = 4;
/** Bytes have arrived in order. */
export const RECEIVED = 5;
/** Pushes have arrived separately. */
export const PUSHED = 6;
/** The frame `number` has the result `status`. */
export const FRAME_DONE = 7;
/** Flag: close this connection. */
export const IS_OVER = 1;
/** Flag: the node has accepted the greeting. */
export const IS_PROVEN = 2;
/** Flag: close all connections, because other clients have other nodes configured. */
export const IS_APART = 4;
/** Flag: there is a warning to take. */
export const HAS_WARNING = 8;
export const REPAIR_BLOCKING = 0;
export const REPAIR_ASYNC = 1;
export const REPAIR_OFF = 2;
export const REPLACE_LOAD = 0;
export const REPLACE_EXPIRE = 1;
export const REPLACE_MARKER = 2;

/** A near copy to drop; the key follows. */
export const DROP = 1;
/** The end of the outcomes. */
export const END = 0;
/** There is no value, or a lease was returned. */
export const MISS = 2;
/** Nothing was stored or touched. */
export const FALSE = 3;
/** The entry was touched. */
export const TRUE = 4;
/** A value. */
export const HIT = 5;
/** The lease to load a key. */
export const LEASE = 6;
/** The version of a write. */
export const STORED = 7;
/** Too few replicas answered. The tags from here on are errors. */
export const QUORUM = 8;
/** The TTL is longer than the nodes allow. */
export const TTL = 9;
/** The timeout is longer than the nodes allow. */
export const TIMEOUT = 10;
/** Too many requests are waiting. */
export const TOO_MANY = 11;
/** Nanoseconds in a millisecond. */
export const NANOS_PER_MS = 1000000;

export const CAUSES = [
  'timeout',
  'pending',
  'down',
  'busy',
  'epoch',
  'auth',
  'refused',
  'clock',
  'conflict',
  'nodes',
] as const;

export const NODE_STATES = ['up', 'suspect', 'down'] as const;

/** Replies arrive in the order of all messages of the connection, with pushes between them. */
export const ORDERED = 0;
/** Each frame has its own answer. */
export const ALONE = 1;
/** Each frame has its own answer; pushes arrive separately. */
export const ALONE_WITH_PUSHES = 2;
/** There are replies. */
export const ANSWERED = 0;
/** The client has no valid token. */
export const NO_AUTH = 1;
/** The token does not allow this. */
export const NO_PERM = 2;
/** The node is overloaded. */
export const BUSY = 3;
/** There is no valid answer. */
export const FAILED = 4;
/** The node cannot be reached. */
export const LOST = 5;
/** The answer was given up when no operation waited for it any more: the link may be silent. */
export const LATE = 6;
