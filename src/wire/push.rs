//! Pushes: messages that a node sends without a request.
//!
//! Each has a sequence number. If one is missing, the near cache drops its copies from that node.

use alloc::vec::Vec;

use super::encode::Encoder;
use super::error::WireError;
use super::frame::{Element, Frame};
use super::version::Version;

/// A message for near caches about a change.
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
    pub fn decode(frame: Frame<'_>) -> Result<Self, WireError> {
        let mut reader = frame.reader();
        let Element::Push(4) = reader.token()? else { return Err(WireError::Reply) };
        let name = reader.text()?;
        let (key, version, seq) = (reader.text()?.to_vec(), reader.version()?, reader.unsigned()?);
        reader.end()?;
        match name {
            b"invalidate" => Ok(Self::Invalidate { key, version, seq }),
            b"clear" => Ok(Self::Clear { namespace: key, version, seq }),
            _ => Err(WireError::Reply),
        }
    }
}
