// Written by `cargo xtask numbers`.
// Change src/wasm/node.rs,
// src/cluster/session/outbox.rs.

/** Trust: the client has no token. */
export const ANONYMOUS = 0;
/** Trust: it has a valid token, or needs none. */
export const AUTHENTICATED = 1;
/** Trust: it has a wrong token. */
export const REJECTED = 2;
/** Status: the connection waits for input. */
export const OPEN = 0;
/** Status: there are more replies; call `receive` without bytes. */
export const MORE = 1;
/** Status: send what was returned, and close the connection. */
export const ENDED = 2;

/** No pushes are added while at least this many bytes wait. */
export const UNSENT_BYTES_MAX = 1048576;
