// Written by `cargo xtask numbers`.
// Change src/cluster/coordinator/node.rs,
// src/cluster/client/nodes/tasks.rs,
// src/cluster/client/nodes/calls.rs,
// src/cluster/client/engine/lease.rs,
// src/cluster/coordinator/mod.rs,
// src/node/net/tcp.rs.

/** The longest usual pause before a client tries to connect again. */
export const PAUSE_MS_MAX = 5000;
/** The same for a node that was up before. */
export const PAUSE_MS_MAX_KNOWN = 1000;

export const PAUSE_MS_MIN = 50;
/** The longest pause of an idle client, and of a browser whose sockets do not open. */
export const PAUSE_MS_MAX_IDLE = 60000;
/** The shortest time between two attempts, however many calls need the node. */
export const DIAL_MS = 100;
/** The timeout of an HTTP check. It frees the browser's connections before the next check. */
export const CHECK_FETCH_MS = 1900;
/** The timeout for connecting, including the call of the token function. */
export const HANDSHAKE_MS = 5000;

/** After more failures to connect than this since the last call, the pause grows further. */
export const IDLE_FAILURES = 12;
/** The renewal interval of a lease, which lasts two seconds. */
export const RENEW_MS = 500;

/** The longest time to renew a lease, and to wait for another client's load. */
export const LOAD_MS_MAX = 60000;

/** A timer delay up to this does not count as a stall. */
export const BLOCKED_MS = 10;
/** The limit on extensions, so that an operation ends even if the client keeps stalling. */
export const EXTENSIONS_MAX = 3;

/** The time after which a client that does not read is disconnected. */
export const STUCK_MS = 10000;
