// Written by `cargo xtask numbers`.
// Change src/cluster/client/platform/mod.rs,
// src/cluster/client/platform/web/fetch.rs,
// src/node/http/frames.rs,
// src/cluster/coordinator/config.rs,
// src/cluster/client/address.rs,
// src/cluster/client/breaker.rs.

/** The subprotocol of a WebSocket. The token is a second one (`bearer_protocol`). */
export const PROTOCOL = 'tidecache.resp3.v1';
/** The longest message or answer: a frame may ask for many values of a megabyte each. */
export const ANSWER_BYTES_MAX = 67108864;

/** The maximum number of frames in flight. A browser opens at most six connections to a server. */
export const UNDER_WAY_MAX = 4;
/** How much is read of an error response; a node sends one line. */
export const ERROR_BYTES_MAX = 4096;

export const FRAMES_TYPE = 'application/vnd.tidecache.resp3';

/**
 * The maximum number of nodes. Each client is connected to all of them, and a clear is sent to
 * all.
 */
export const NODES_MAX = 32;

/** Clients send the ids of all nodes to each node. */
export const ID_BYTES_MAX = 255;

export const FAILURES_MAX = 3;
export const PROBE_MS = 250;
/**
 * The breaker closes after this time without a failure, so a call after a pause tries the cache,
 * also where an edge worker has cancelled the probe.
 */
export const OPEN_MS = 10000;
