// Written by `cargo xtask numbers`.
// Change src/cluster/engine/nats/bucket.rs,
// src/cluster/engine/nats/message.rs,
// src/cluster/engine/nats/mod.rs,
// src/cluster/engine/nats/consumer.rs.

/** Error codes of `JetStream`. */
export const NO_MESSAGE = 10037;
export const NO_STREAM = 10059;
export const NAME_IN_USE = 10058;
/** An upper bound on the bytes of a message's headers and server metadata. */
export const OVERHEAD_BYTES = 256;
/** In a bucket with a limit, a message is old after this time, or after writes of this part. */
export const OLD_MS = 1000;
export const OLD_PART = 4;
/** The empty key, since tokens cannot be empty. */
export const EMPTY = '=';

export const EXACT_TTL = 'Tidecache-TTL';
export const GUARD = 'Tidecache-Load';
/** The server counts nanoseconds in 64 bits, so longer lifetimes are sent as forever. */
export const SENT_SECONDS_MAX = 1000000000;

/** The shortest lifetime that the server accepts. */
export const MIN_TTL_MS = 1000;

/** The server's interval of heartbeats. */
export const HEARTBEAT_MS = 5000;
/** After this time without a listener the server removes the consumer. */
export const INACTIVE_MS = 30000;
