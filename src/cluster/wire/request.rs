//! The requests of a coordinator to a replica: the commands with versions.
//!
//! | command | what it is |
//! |---|---|
//! | `TC.HELLO protocol epoch [PUSH]` | [`Request::Hello`] |
//! | `TC.GET key [DIGEST]` | [`Request::Get`] |
//! | `TC.PUT key version expires flags [value]` | [`Request::Put`]; without a value a delete |
//! | `TC.TOUCH key version expires` | [`Request::Touch`] |
//! | `TC.CLEAR namespace version` | [`Request::Clear`] |
//! | `TC.LEASE key holder ttl` | [`Request::Lease`] |
//! | `TC.NODES ids spread keep` | [`KnownNodes`](super::KnownNodes), after a greeting |
//!
//! A version is 16 bytes, numbers are decimal, and times are in milliseconds.
//!
//! # Compatibility
//!
//! Nodes and clients of different releases work together. So these commands and their answers never
//! change, except that `hello` may get more elements at its end, which clients ignore. There a node
//! can announce abilities, and a client may then use other commands. A node refuses unknown
//! commands and keeps the connection. A node that speaks several versions of the protocol answers
//! each client in the version of its greeting.

use alloc::vec::Vec;

use super::encode::{Encoder, Protocol};
use super::error::{CommandError, WireError};
use super::frame::{Words, checked, exactly};
use super::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX, WIRE_PROTOCOL};
use super::number;
use super::version::Version;

/// A request to one node. Times are in milliseconds since 1970 by the clock of the node; the sender
/// corrects for the difference to its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Greets the node; answered by [`Reply::Hello`](super::Reply::Hello).
    Hello {
        /// The configuration epoch of the client.
        epoch: u64,
        /// Whether the client has a near cache and needs a [`Push`] for each write.
        ///
        /// [`Push`]: super::Push
        pushes: bool,
    },
    /// Reads the record of a key. With `digest`, without its value, unless that is short
    /// ([`DIGEST_VALUE_BYTES_MAX`]).
    Get {
        /// The key.
        key: Vec<u8>,
        /// Whether the version is sufficient.
        digest: bool,
    },
    /// Writes a record: a normal write, a hint or a repair. Answered by `Applied`, or by
    /// `Removed` if a delete removed a live record.
    Put {
        /// The key.
        key: Vec<u8>,
        /// The version of the record.
        version: Version,
        /// The deadline.
        expires_at_ms: u64,
        /// The encoding of the value.
        flags: u32,
        /// The value; `None` for a delete.
        value: Option<Vec<u8>>,
    },
    /// Extends the deadline of a record with exactly this version. Answered by `Applied`,
    /// or by the state of the key if it has no such record: gone, superseded or forgot.
    Touch {
        /// The key.
        key: Vec<u8>,
        /// The version of the record.
        version: Version,
        /// The new deadline.
        expires_at_ms: u64,
    },
    /// Raises the floor of a namespace, which removes its records. Answered by `Applied`,
    /// or by `Superseded` if it is raised and the node has seen a higher version.
    Clear {
        /// The part of the keys before the first `:`; empty for all keys.
        namespace: Vec<u8>,
        /// Records up to this version are removed.
        version: Version,
    },
    /// Asks for the lease to load a key.
    Lease {
        /// The key.
        key: Vec<u8>,
        /// The client that asks.
        holder: u64,
        /// The duration of the lease.
        ttl_ms: u64,
    },
}

/// The longest value that is returned despite `digest`, since that costs less than a second
/// request.
pub const DIGEST_VALUE_BYTES_MAX: usize = 4096;

impl Request {
    /// Appends the request to `out` as a command.
    ///
    /// # Errors
    ///
    /// [`WireError::Request`] if the key or value is too long; then nothing is written.
    pub fn encode(&self, out: &mut Vec<u8>) -> Result<(), WireError> {
        let (key, value) = match self {
            Self::Hello { .. } => (&[][..], None),
            Self::Get { key, .. } | Self::Touch { key, .. } | Self::Lease { key, .. } => {
                (&key[..], None)
            }
            Self::Clear { namespace, .. } => (&namespace[..], None),
            Self::Put { key, value, .. } => (&key[..], value.as_deref()),
        };
        let value_bytes = value.map_or(0, <[u8]>::len);
        if key.len() > KEY_BYTES_MAX || value_bytes > VALUE_BYTES_MAX {
            return Err(WireError::Request);
        }
        let encoder = &mut Encoder::new(out, Protocol::Resp3);
        match *self {
            Self::Hello { epoch, pushes } => {
                start(encoder, b"TC.HELLO", 2 + usize::from(pushes));
                encoder.bulk_digits(WIRE_PROTOCOL);
                encoder.bulk_digits(epoch);
                if pushes {
                    encoder.bulk(b"PUSH");
                }
            }
            Self::Get { ref key, digest } => {
                start(encoder, b"TC.GET", 1 + usize::from(digest));
                encoder.bulk(key);
                if digest {
                    encoder.bulk(b"DIGEST");
                }
            }
            Self::Put { ref key, version, expires_at_ms, flags, ref value } => {
                start(encoder, b"TC.PUT", 4 + usize::from(value.is_some()));
                encoder.bulk(key);
                encoder.bulk(&version.to_bytes());
                encoder.bulk_digits(expires_at_ms);
                encoder.bulk_digits(u64::from(flags));
                if let Some(value) = value {
                    encoder.bulk(value);
                }
            }
            Self::Touch { ref key, version, expires_at_ms } => {
                start(encoder, b"TC.TOUCH", 3);
                encoder.bulk(key);
                encoder.bulk(&version.to_bytes());
                encoder.bulk_digits(expires_at_ms);
            }
            Self::Clear { ref namespace, version } => {
                start(encoder, b"TC.CLEAR", 2);
                encoder.bulk(namespace);
                encoder.bulk(&version.to_bytes());
            }
            Self::Lease { ref key, holder, ttl_ms } => {
                start(encoder, b"TC.LEASE", 3);
                encoder.bulk(key);
                encoder.bulk_digits(holder);
                encoder.bulk_digits(ttl_ms);
            }
        }
        Ok(())
    }

    /// Parses the command `name`, without its `TC.`.
    pub(super) fn parse(name: &[u8], words: Words<'_>) -> Result<Self, CommandError> {
        match name {
            b"GET" => get(words),
            b"PUT" => put(words),
            b"TOUCH" => {
                let [key, version, expires] = exactly("tc.touch", words)?;
                let (key, version) = (owned(key)?, of_bytes(version)?);
                Ok(Self::Touch { key, version, expires_at_ms: number(expires)? })
            }
            b"CLEAR" => {
                let [namespace, version] = exactly("tc.clear", words)?;
                Ok(Self::Clear { namespace: owned(namespace)?, version: of_bytes(version)? })
            }
            b"LEASE" => {
                let [key, holder, ttl] = exactly("tc.lease", words)?;
                let (holder, ttl_ms) = (number(holder)?, number(ttl)?);
                Ok(Self::Lease { key: owned(key)?, holder, ttl_ms })
            }
            b"HELLO" => hello(words),
            _ => Err(CommandError::Unknown),
        }
    }
}

fn hello(words: Words<'_>) -> Result<Request, CommandError> {
    let ([protocol, epoch], pushes) = match words.all::<3>() {
        Some([protocol, epoch, option]) if option.eq_ignore_ascii_case(b"PUSH") => {
            ([protocol, epoch], true)
        }
        Some(_) => return Err(CommandError::Syntax),
        None => (exactly("tc.hello", words)?, false),
    };
    match number(protocol)? {
        WIRE_PROTOCOL => {}
        other => return Err(CommandError::Greeting(other as usize)),
    }
    Ok(Request::Hello { epoch: number(epoch)?, pushes })
}

fn get(words: Words<'_>) -> Result<Request, CommandError> {
    let (key, digest) = match (words.get(0), words.get(1), words.len()) {
        (Some(key), None, _) => (key, false),
        (Some(key), Some(option), 2) if option.eq_ignore_ascii_case(b"DIGEST") => (key, true),
        (Some(_), Some(_), 2) => return Err(CommandError::Syntax),
        _ => return Err(CommandError::Arity("tc.get")),
    };
    Ok(Request::Get { key: owned(key)?, digest })
}

fn put(words: Words<'_>) -> Result<Request, CommandError> {
    let ([key, version, expires, flags], value) = match words.all::<5>() {
        Some([key, version, expires, flags, value]) => {
            ([key, version, expires, flags], Some(value))
        }
        None => (exactly("tc.put", words)?, None),
    };
    Ok(Request::Put {
        key: owned(key)?,
        version: of_bytes(version)?,
        expires_at_ms: number(expires)?,
        flags: number(flags)?.try_into().map_err(|_| CommandError::Integer)?,
        value: value.map(<[u8]>::to_vec),
    })
}

/// Writes the header and name of a command with `words` arguments.
fn start(encoder: &mut Encoder<'_>, name: &[u8], words: usize) {
    encoder.array(1 + words);
    encoder.bulk(name);
}

fn owned(key: &[u8]) -> Result<Vec<u8>, CommandError> {
    checked(key).map(<[u8]>::to_vec)
}

fn of_bytes(version: &[u8]) -> Result<Version, CommandError> {
    version.try_into().map(Version::from_bytes).map_err(|_| CommandError::Version)
}

fn number(digits: &[u8]) -> Result<u64, CommandError> {
    number::unsigned(digits).ok_or(CommandError::Integer)
}
