//! The replies and pushes of a replica, and the errors of a login.
//!
//! | reply | bytes |
//! |---|---|
//! | [`Reply::Hello`] | `[hello protocol epoch wall ttl op drift floor key value frame identity]` |
//! | [`Reply::Held`] | `[held version expires flags value]`, the value null if it was left out |
//! | [`Reply::Gone`] | `[gone version expires]`, or `[dead version expires]` |
//! | [`Reply::Forgot`] | `[forgot floor]` |
//! | [`Reply::Applied`] | `+OK` |
//! | [`Reply::Removed`] | `+REMOVED` |
//! | [`Reply::Superseded`] | `[superseded version]` |
//! | [`Reply::Granted`] | `+GRANTED` |
//! | [`Reply::Denied`] | `[denied until]` |
//! | [`Reply::Clock`] | `-CLOCK wall` |
//! | [`Reply::Busy`] | `-BUSY` |
//! | [`Reply::Epoch`] | `-EPOCH epoch` |
//! | [`Reply::Refused`] | `-WORD sentence`, else `-ERR reason` |
//!
//! In `hello`, `key value frame` are the node's limits in bytes. `identity` is a random number
//! chosen at startup, and is optional. Further elements from later versions are ignored.
//! Arrays take half the bytes of maps and are the same in both versions of RESP.
//!
//! A refusal is sent as an error line, so a gateway can pass on the errors of its engine. If the
//! line could be mistaken for another reply, it gets the prefix `ERR`, which the client removes.

use alloc::vec::Vec;

use super::encode::Encoder;
use super::error::WireError;
use super::frame::{Element, Frame};
use super::limits::{FRAME_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX, WIRE_PROTOCOL};
use super::number::{self, Digits};
use super::version::Version;

/// The error for clients without valid credentials, as in Redis.
pub const NO_AUTH: &[u8] = b"NOAUTH Authentication required.";

/// The error for a wrong password or token. It does not quote the secret.
pub const WRONG_PASS: &[u8] = b"WRONGPASS invalid username-password pair or user is disabled.";

/// The error for clients without the right to run a command.
pub const NO_PERM: &[u8] = b"NOPERM this user has no permissions to access the key or command";

/// A record of a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaRecord {
    /// The version of the record.
    pub version: Version,
    /// The deadline.
    pub expires_at_ms: u64,
    /// The encoding of the value.
    pub flags: u32,
    /// The value; `None` if it is long and only a digest was requested.
    pub value: Option<Vec<u8>>,
}

/// The reply of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The settings of the node.
    Hello {
        /// The configuration epoch of the node.
        epoch: u64,
        /// The clock of the node.
        wall_ms: u64,
        /// The longest TTL that the node accepts.
        max_ttl_ms: u64,
        /// The longest timeout that the node accepts.
        max_op_ms: u64,
        /// How far the version of a write may be ahead of the node's clock.
        max_drift_ms: u64,
        /// The node rejects new versions up to this time: it may have lost writes that it
        /// acknowledged before its last start.
        floor_ms: u64,
    },
    /// The record of the key.
    Held(ReplicaRecord),
    /// The version of the key is known, but there is no value: it was evicted, deleted or expired.
    Gone {
        /// The last known version.
        version: Version,
        /// The deadline of that record.
        expires_at_ms: u64,
        /// Whether the record was deleted or has expired; false if it was evicted.
        dead: bool,
    },
    /// Nothing is known of the key, except that the node may have forgotten versions up to the
    /// floor.
    Forgot {
        /// The highest version that may have been forgotten.
        floor: Version,
    },
    /// The write was applied, now or earlier.
    Applied,
    /// The delete was applied and removed a live record.
    Removed,
    /// The key has a newer version.
    Superseded {
        /// The newer version.
        version: Version,
    },
    /// The version is too far ahead of the node's clock. Nothing was changed.
    Clock {
        /// The clock of the node.
        wall_ms: u64,
    },
    /// The lease was granted.
    Granted,
    /// Another client has the lease.
    Denied {
        /// When that lease ends at the latest.
        until_ms: u64,
    },
    /// The node is overloaded. Nothing was changed.
    Busy,
    /// The node has another configuration epoch. Nothing was changed.
    Epoch {
        /// The configuration epoch of the node.
        epoch: u64,
    },
    /// The node rejects the request because of a limit, missing rights or an unknown command.
    /// Nothing was changed.
    Refused {
        /// The reason: a code and a message.
        reason: Vec<u8>,
    },
}

impl Reply {
    /// Writes the reply.
    pub fn encode(&self, encoder: &mut Encoder<'_>) {
        self.encode_as(0, encoder);
    }

    /// Writes the reply of the node with this identity, which is 0 for none.
    pub(crate) fn encode_as(&self, identity: u64, encoder: &mut Encoder<'_>) {
        match *self {
            Self::Hello { epoch, wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms } => {
                let identity = (identity != 0).then_some(identity);
                start(encoder, b"hello", 10 + usize::from(identity.is_some()));
                let limits = [KEY_BYTES_MAX, VALUE_BYTES_MAX, FRAME_BYTES_MAX].map(|it| it as u64);
                let settings = [max_ttl_ms, max_op_ms, max_drift_ms, floor_ms];
                let numbers = [WIRE_PROTOCOL, epoch, wall_ms].into_iter().chain(settings);
                for number in numbers.chain(limits).chain(identity) {
                    encoder.unsigned(number);
                }
            }
            Self::Held(ReplicaRecord { version, expires_at_ms, flags, ref value }) => {
                start_with(encoder, b"held", version, 3);
                encoder.unsigned(expires_at_ms);
                encoder.integer(i64::from(flags));
                encoder.bulk_or_null(value.as_deref());
            }
            Self::Gone { version, expires_at_ms, dead } => {
                start_with(encoder, if dead { b"dead" } else { b"gone" }, version, 1);
                encoder.unsigned(expires_at_ms);
            }
            Self::Forgot { floor } => start_with(encoder, b"forgot", floor, 0),
            Self::Applied => encoder.ok(),
            Self::Removed => encoder.simple(b"REMOVED"),
            Self::Superseded { version } => start_with(encoder, b"superseded", version, 0),
            Self::Granted => encoder.simple(b"GRANTED"),
            Self::Denied { until_ms } => {
                start(encoder, b"denied", 1);
                encoder.unsigned(until_ms);
            }
            Self::Clock { wall_ms } => encoder.error(&[CLOCK, &Digits::of(wall_ms)].concat()),
            Self::Epoch { epoch } => encoder.error(&[EPOCH, &Digits::of(epoch)].concat()),
            Self::Busy => encoder.error(b"BUSY too much to do, nothing changed"),
            Self::Refused { ref reason } => encode_refused(reason, encoder),
        }
    }

    /// Parses a reply.
    ///
    /// # Errors
    ///
    /// [`WireError::Reply`] if it is unknown.
    pub fn decode(mut frame: Frame<'_>) -> Result<Self, WireError> {
        let reply = match frame.token()? {
            Element::Array(_) => decode_array(&mut frame)?,
            Element::Simple(text) | Element::Bulk(text) => match frame.text_of(text) {
                b"OK" => Self::Applied,
                b"REMOVED" => Self::Removed,
                b"GRANTED" => Self::Granted,
                _ => return Err(WireError::Reply),
            },
            Element::Error(line) => decode_error(frame.text_of(line)),
            _ => return Err(WireError::Reply),
        };
        frame.end()?;
        Ok(reply)
    }

    /// Returns the identity in a [`Reply::Hello`]; 0 if it has none.
    #[cfg(any(feature = "client", feature = "js-client"))]
    pub(crate) fn identity(mut frame: Frame<'_>) -> u64 {
        // The header, the name and ten numbers come first.
        (0..12).for_each(|_| _ = frame.token());
        frame.unsigned().unwrap_or(0)
    }
}

const CLOCK: &[u8] = b"CLOCK ";
const EPOCH: &[u8] = b"EPOCH ";
const ERR: &[u8] = b"ERR ";

fn start(encoder: &mut Encoder<'_>, name: &[u8], values: usize) {
    encoder.array(1 + values);
    encoder.simple(name);
}

/// Starts an array with a name, a version and `more` values.
fn start_with(encoder: &mut Encoder<'_>, name: &[u8], version: Version, more: usize) {
    start(encoder, name, 1 + more);
    encoder.bulk(&version.to_bytes());
}

fn encode_refused(reason: &[u8], encoder: &mut Encoder<'_>) {
    let word_bytes = reason.iter().take_while(|byte| byte.is_ascii_uppercase()).count();
    let has_word = word_bytes > 0 && reason.get(word_bytes) == Some(&b' ');
    let is_own =
        has_word && matches!(&reason[..word_bytes], b"ERR" | b"BUSY" | b"CLOCK" | b"EPOCH");
    if has_word && !is_own {
        encoder.error(reason);
    } else {
        encoder.error(&[ERR, reason].concat());
    }
}

fn decode_error(line: &[u8]) -> Reply {
    let number = |word| number::unsigned(line.strip_prefix(word)?);
    if let Some(wall_ms) = number(CLOCK) {
        return Reply::Clock { wall_ms };
    }
    if let Some(epoch) = number(EPOCH) {
        return Reply::Epoch { epoch };
    }
    if line == b"BUSY" || line.starts_with(b"BUSY ") {
        return Reply::Busy;
    }
    Reply::Refused { reason: line.trim_prefix(ERR).to_vec() }
}

/// Parses the elements of an array. The caller checks that none remain.
fn decode_array(frame: &mut Frame<'_>) -> Result<Reply, WireError> {
    Ok(match frame.text()? {
        b"held" => Reply::Held(ReplicaRecord {
            version: frame.version()?,
            expires_at_ms: frame.unsigned()?,
            flags: frame.unsigned()?.try_into().map_err(|_| WireError::Reply)?,
            value: frame.text_or_null()?.map(<[u8]>::to_vec),
        }),
        name @ (b"gone" | b"dead") => Reply::Gone {
            version: frame.version()?,
            expires_at_ms: frame.unsigned()?,
            dead: name == b"dead",
        },
        b"forgot" => Reply::Forgot { floor: frame.version()? },
        b"superseded" => Reply::Superseded { version: frame.version()? },
        b"denied" => Reply::Denied { until_ms: frame.unsigned()? },
        b"hello" => decode_hello(frame)?,
        _ => return Err(WireError::Reply),
    })
}

fn decode_hello(frame: &mut Frame<'_>) -> Result<Reply, WireError> {
    if frame.unsigned()? != WIRE_PROTOCOL {
        return Err(WireError::Reply);
    }
    let (epoch, wall_ms) = (frame.unsigned()?, frame.unsigned()?);
    let (max_ttl_ms, max_op_ms) = (frame.unsigned()?, frame.unsigned()?);
    let (max_drift_ms, floor_ms) = (frame.unsigned()?, frame.unsigned()?);
    // Refuses an impossible clock or zero limits, with which no write could succeed.
    let is_sane = wall_ms < 1 << Version::MS_BITS && max_ttl_ms > 0 && max_op_ms > 0;
    if !is_sane {
        return Err(WireError::Reply);
    }
    frame.skip();
    Ok(Reply::Hello { epoch, wall_ms, max_ttl_ms, max_op_ms, max_drift_ms, floor_ms })
}

/// A message for near caches about a change.
///
/// Each has a sequence number. If one is missing, the near cache drops its copies from that node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Push {
    /// `>invalidate key version seq`: a key was written.
    Invalidate {
        /// The key.
        key: Vec<u8>,
        /// The version of the write.
        version: Version,
        /// The sequence number on this connection; each is one higher than the last.
        seq: u64,
    },
    /// `>clear namespace version seq`: a namespace was cleared.
    Clear {
        /// The namespace; empty for all keys.
        namespace: Vec<u8>,
        /// Records up to this version are removed.
        version: Version,
        /// The sequence number on this connection; each is one higher than the last.
        seq: u64,
    },
}

impl Push {
    /// Writes the push. The client must have sent `HELLO 3`; otherwise it cannot tell pushes from
    /// replies.
    pub fn encode(&self, encoder: &mut Encoder<'_>) {
        let (name, key, version, seq): (&[u8], _, _, _) = match self {
            Self::Invalidate { key, version, seq } => (b"invalidate", key, version, seq),
            Self::Clear { namespace, version, seq } => (b"clear", namespace, version, seq),
        };
        encoder.push(4);
        encoder.simple(name);
        encoder.bulk(key);
        encoder.bulk(&version.to_bytes());
        encoder.unsigned(*seq);
    }

    /// Parses a push.
    ///
    /// # Errors
    ///
    /// [`WireError::Reply`] if it is unknown; the connection stays usable.
    pub fn decode(mut frame: Frame<'_>) -> Result<Self, WireError> {
        let Element::Push(4) = frame.token()? else { return Err(WireError::Reply) };
        let name = frame.text()?;
        let (key, version, seq) = (frame.text()?.to_vec(), frame.version()?, frame.unsigned()?);
        frame.end()?;
        match name {
            b"invalidate" => Ok(Self::Invalidate { key, version, seq }),
            b"clear" => Ok(Self::Clear { namespace: key, version, seq }),
            _ => Err(WireError::Reply),
        }
    }
}
