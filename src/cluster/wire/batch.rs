//! Collects messages into frames.
//!
//! Each frame of a WebSocket, body of a fetch or message to a port has a cost of its own. So the
//! sender collects the messages of one turn of the event loop.

use alloc::vec::Vec;
use core::{fmt, mem};

use super::encode::{Encoder, Protocol};
use super::error::WireError;
use super::limits::FRAME_BYTES_MAX;
use super::nodes::KnownNodes;
use super::request::Request;

/// Collects RESP3 messages into frames of at most [`FRAME_BYTES_MAX`]. A frame exceeds 1 MiB,
/// nginx's default limit for a body, only if a single message and its greeting do.
///
/// Each method that adds a message returns the previous frame if it is full; send it first. To read
/// a frame, pass it to a [`Decoder`](super::Decoder) and call [`finish`](super::Decoder::finish).
#[derive(Default)]
pub struct Batch {
    bytes: Vec<u8>,
    /// The length of the greeting with which the frame begins, if any.
    greeting_len: usize,
}

/// The longest frame of several messages.
const BATCH_BYTES_MAX: usize = 1 << 20;

impl Batch {
    /// Returns an empty batch; allocates nothing.
    pub const fn new() -> Self {
        Self { bytes: Vec::new(), greeting_len: 0 }
    }

    /// Adds a request.
    ///
    /// # Errors
    ///
    /// [`WireError::Request`] if a key or value is too long; the batch is unchanged.
    pub fn request(&mut self, request: &Request) -> Result<Option<Vec<u8>>, WireError> {
        let start = self.bytes.len();
        request.encode(&mut self.bytes)?;
        Ok(self.split(start))
    }

    /// Adds a greeting, followed by the nodes that the client knows.
    ///
    /// # Errors
    ///
    /// Never in practice: greetings are short.
    pub fn greeting(
        &mut self,
        hello: &Request,
        known: &KnownNodes<'_>,
    ) -> Result<Option<Vec<u8>>, WireError> {
        let start = self.bytes.len();
        hello.encode(&mut self.bytes)?;
        known.encode(&mut Encoder::new(&mut self.bytes, Protocol::Resp3));
        if start == 0 {
            self.greeting_len = self.bytes.len();
        }
        Ok(self.split(start))
    }

    /// Returns the current frame and starts a new one; `None` if it is empty.
    pub fn take(&mut self) -> Option<Vec<u8>> {
        let Self { bytes, .. } = mem::take(self);
        (!bytes.is_empty()).then_some(bytes)
    }

    /// Returns the length of the current frame in bytes. O(1).
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether the current frame is empty. O(1).
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Splits the frame before its last message, at `start`, if it is too long.
    fn split(&mut self, start: usize) -> Option<Vec<u8>> {
        let limit = if start == self.greeting_len { FRAME_BYTES_MAX } else { BATCH_BYTES_MAX };
        if start == 0 || self.bytes.len() <= limit {
            return None;
        }
        self.greeting_len = 0;
        let newest = self.bytes.split_off(start);
        Some(mem::replace(&mut self.bytes, newest))
    }
}

impl fmt::Debug for Batch {
    // The content may include a password.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Batch").field("len", &self.len()).finish()
    }
}
