// Written by `cargo xtask numbers`.
// Change src/wasm/turn_writer.rs,
// src/cluster/coordinator/link.rs.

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
