//! Limits for input from the network.
//!
//! Lengths are checked before memory is allocated, and allocations grow with the bytes received. A
//! decoder holds at most [`DECODER_BYTES_MAX`]. The limits are constants because both ends must
//! have the same. `TC.HELLO` returns those that matter to clients.

/// The version of the `TC.` commands, which these limits are part of.
pub const WIRE_PROTOCOL: u64 = 1;

/// The longest key in bytes. A longer one fails the command, not the connection.
pub const KEY_BYTES_MAX: usize = 1024;

/// The longest value and the longest string, in bytes.
pub const VALUE_BYTES_MAX: usize = 1 << 20;

/// The longest message: the longest value with its key and the other words. Also the longest frame
/// of a transport that has frames.
pub const FRAME_BYTES_MAX: usize = VALUE_BYTES_MAX + 4096;

/// The longest reply to `MGET`. The native server allows more than one frame, as Redis clients
/// expect.
pub const VALUES_BYTES_MAX: usize = if cfg!(feature = "node") { 16 << 20 } else { FRAME_BYTES_MAX };

/// The maximum number of words in a command and of elements in an aggregate; a pair of a map counts
/// as two. With keys of 24 bytes or more, [`FRAME_BYTES_MAX`] is reached first, so one command can
/// delete as many keys as fit in a message.
pub const ARGUMENTS_MAX: usize = 1 << 15;

/// The maximum number of elements in a message, with nested ones and aggregates.
pub const ELEMENTS_MAX: usize = 2 * ARGUMENTS_MAX;

/// The maximum depth of nested aggregates.
pub const DEPTH_MAX: usize = 8;

/// The longest line, which may be an inline command, a simple string or an error.
pub const LINE_BYTES_MAX: usize = 64 << 10;

/// The maximum memory of a decoder: one incomplete message, and 16 bytes for each of its elements.
pub const DECODER_BYTES_MAX: usize = FRAME_BYTES_MAX + 16 * ELEMENTS_MAX;
