//! Errors in messages and in commands.

use alloc::format;
use core::fmt;

use super::encode::Encoder;
use super::limits::WIRE_PROTOCOL;
use super::limits::{ARGUMENTS_MAX, DEPTH_MAX, KEY_BYTES_MAX, LINE_BYTES_MAX, VALUE_BYTES_MAX};

/// Why bytes are not a valid message.
///
/// For most variants the stream ends, because the start of the next message is unknown. The decoder
/// frees its memory and returns the same error from then on. Earlier messages remain valid. Close
/// the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum WireError {
    /// This byte cannot start a value here. The stream ends.
    Type(u8),
    /// A line is longer than [`LINE_BYTES_MAX`] or does not end with CR LF. The stream ends.
    Line,
    /// A number, boolean or null is malformed. The stream ends.
    Number,
    /// A length is not a number. Streamed strings and aggregates (length `?`) are not supported.
    /// The stream ends.
    Length,
    /// A string or message is longer than its limit. No memory was allocated for it. The stream
    /// ends.
    TooLong,
    /// An aggregate or message has more elements than its limit. No memory was allocated for them.
    /// The stream ends.
    TooMany,
    /// Aggregates are nested deeper than [`DEPTH_MAX`]. The stream ends.
    TooDeep,
    /// A string is not followed by CR LF. The stream ends.
    Ending,
    /// A quote in an inline command is not closed. The stream ends.
    Quotes,
    /// A browser sent an HTTP request, perhaps for an attacker. The stream ends.
    Http,
    /// The frame ended within a message. Earlier messages are valid.
    Truncated,
    /// The message is complete, but is not a known reply or push. The stream continues, but replies
    /// can no longer be matched with requests by their order.
    Reply,
    /// The key or value of a request is too long. Nothing was written.
    Request,
}

impl fmt::Display for WireError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Type(byte) => write!(out, "unexpected byte 0x{byte:02x}"),
            Self::Line => write!(out, "a line must end with CR LF within {LINE_BYTES_MAX} bytes"),
            Self::TooLong => write!(out, "longer than {VALUE_BYTES_MAX} bytes"),
            Self::TooMany => write!(out, "more than {ARGUMENTS_MAX} elements"),
            Self::TooDeep => write!(out, "nested deeper than {DEPTH_MAX}"),
            Self::Number => out.write_str("invalid number"),
            Self::Length => out.write_str("invalid length"),
            Self::Ending => out.write_str("a string must end with CR LF"),
            Self::Quotes => out.write_str("unbalanced quotes in request"),
            Self::Http => out.write_str("this is not an HTTP port"),
            Self::Truncated => out.write_str("the frame ends in the middle of a message"),
            Self::Reply => out.write_str("neither a reply nor a push"),
            Self::Request => out.write_str("a key or a value is too long to be sent"),
        }
    }
}

impl core::error::Error for WireError {}

impl WireError {
    /// Writes the error that a server sends before it closes the connection.
    pub fn encode(self, encoder: &mut Encoder<'_>) {
        encoder.error(format!("ERR Protocol error: {self}").as_bytes());
    }
}

/// Why a message is not a valid command. Nothing was changed, and the connection stays usable.
///
/// The texts are the same as in Redis where it has such an error. They never contain an argument,
/// which might be a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CommandError {
    /// The message is not an array of strings.
    Shape,
    /// The command is unknown.
    Unknown,
    /// A Redis command that this server does not support: its name and the reason.
    Unsupported(&'static str, &'static str),
    /// The subcommand is unknown.
    Subcommand,
    /// The command, named here, has the wrong number of arguments.
    Arity(&'static str),
    /// An option is unknown, repeated or excluded by another one.
    Syntax,
    /// An argument is not a number, or out of range.
    Integer,
    /// The command, named here, got an invalid TTL.
    Ttl(&'static str),
    /// The database is not 0, the only one.
    Database,
    /// The version of RESP is not supported.
    Protocol,
    /// The client speaks this version of the `TC.` commands, which is not supported.
    Greeting(usize),
    /// A version does not have 16 bytes.
    Version,
    /// The key is longer than [`KEY_BYTES_MAX`].
    Key,
}

impl fmt::Display for CommandError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Arity(name) => write!(out, "ERR wrong number of arguments for '{name}' command"),
            Self::Unsupported(name, why) => write!(out, "ERR unknown command '{name}': {why}"),
            Self::Ttl(name) => write!(out, "ERR invalid expire time in '{name}' command"),
            Self::Greeting(client) => write!(
                out,
                "NOPROTO this node speaks version 1, the client {client}; upgrade the older"
            ),
            Self::Key => write!(out, "ERR key is longer than {KEY_BYTES_MAX} bytes"),
            Self::Shape => out.write_str("ERR a command is an array of strings"),
            Self::Unknown => out.write_str("ERR unknown command"),
            Self::Subcommand => out.write_str("ERR unknown subcommand"),
            Self::Syntax => out.write_str("ERR syntax error"),
            Self::Integer => out.write_str("ERR value is not an integer or out of range"),
            Self::Database => {
                out.write_str("ERR DB index is out of range: there is only database 0")
            }
            Self::Protocol => out.write_str("NOPROTO unsupported protocol version"),
            Self::Version => out.write_str("ERR a version is 16 bytes"),
        }
    }
}

const _: () = assert!(WIRE_PROTOCOL == 1, "as the refusal of a greeting says");

impl core::error::Error for CommandError {}

impl CommandError {
    /// Writes the error as a reply.
    pub fn encode(self, encoder: &mut Encoder<'_>) {
        encoder.error(format!("{self}").as_bytes());
    }
}
