// Written by `cargo xtask numbers`.
// Change src/cluster/wire/limits.rs.

/** The longest key in bytes. A longer one fails the command, not the connection. */
export const KEY_BYTES_MAX = 1024;
/** The longest value and the longest string, in bytes. */
export const VALUE_BYTES_MAX = 1048576;
/**
 * The longest message: the longest value with its key and the other words. Also the longest frame
 * of a transport that has frames.
 */
export const FRAME_BYTES_MAX = 1052672;
/** The maximum depth of nested aggregates. */
export const DEPTH_MAX = 8;
