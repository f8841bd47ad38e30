//! Decodes RESP3 [1] without I/O: it takes bytes in pieces of any size and returns complete
//! messages.
//!
//! A message that is complete in the input is borrowed from there: nothing is copied, and only the
//! list of elements may allocate (16 bytes for each, in memory that is reused). Of an incomplete
//! message the decoder stores the part received so far, and later adds only the missing bytes. So
//! it holds at most [`DECODER_BYTES_MAX`](super::limits::DECODER_BYTES_MAX), and at most twice what
//! was received, whatever lengths the message declares. Each byte is read once.
//!
//! Attributes are ignored, as the specification allows. Streamed strings and aggregates, which no
//! server sends, are refused. The three kinds of null are equal. A server's decoder accepts only
//! commands, that is arrays of strings and inline commands, so clients cannot make it store
//! anything else.
//!
//! [1] S. Sanfilippo, "RESP3 specification", <https://github.com/redis/redis-specifications>.

use alloc::vec::Vec;
use core::{fmt, mem};

use super::error::WireError;
use super::frame::Frame;
use super::limits::FRAME_BYTES_MAX;
use super::scan::{ScanProgress, Scanner};
use super::skip::Skipper;

/// Splits a stream of bytes into messages.
///
/// ```
/// use tidecache::wire::{Command, Decoder};
///
/// let mut decoder = Decoder::of_commands();
/// for mut part in [&b"*2\r\n$3\r\nGET\r\n$1"[..], b"\r\nk\r\nPING\r\n"] {
///     while let Some(frame) = decoder.decode(&mut part)? {
///         println!("{:?}", Command::parse(frame)); // Get, Ping
///     }
/// }
/// decoder.finish()?;
/// # Ok::<(), tidecache::wire::WireError>(())
/// ```
pub struct Decoder {
    scanner: Scanner,
    /// The received part of an incomplete message, or an inline command after its quotes were
    /// removed.
    partial: Vec<u8>,
    /// Whether the current message was returned to the caller.
    is_delivered: bool,
    skipper: Option<Skipper>,
    failed: Option<WireError>,
}

/// The result of [`Decoder::decode_or_skip`].
pub(crate) enum Decoded<'a> {
    Command(Frame<'a>),
    /// A command beyond the limits has ended.
    Skipped,
    /// The input is consumed, and more is needed.
    Incomplete,
}

/// The place of a complete message.
#[derive(Clone, Copy)]
enum Whole<'a> {
    Input(&'a [u8]),
    Partial,
}

impl Decoder {
    /// Returns a decoder for servers: arrays of strings, and inline commands.
    pub fn of_commands() -> Self {
        Self::new(Scanner::new(true))
    }

    /// Returns a decoder for clients: values of all types.
    pub fn of_replies() -> Self {
        Self::new(Scanner::new(false))
    }

    fn new(scanner: Scanner) -> Self {
        Self { scanner, partial: Vec::new(), is_delivered: false, skipper: None, failed: None }
    }

    /// Returns the next complete message and removes it from `input`; `None` when `input` is
    /// consumed and more is needed. The module's documentation says what is allocated.
    ///
    /// # Errors
    ///
    /// The first error in the stream. Later calls return it again, since the start of the next
    /// message is unknown. The memory is freed.
    pub fn decode<'a, 'b: 'a>(
        &'a mut self,
        input: &mut &'b [u8],
    ) -> Result<Option<Frame<'a>>, WireError> {
        if let Some(error) = self.failed {
            return Err(error);
        }
        match self.advance(input) {
            Ok(whole) => Ok(whole.map(|whole| self.frame(whole))),
            Err(error) => {
                let takes_commands = self.scanner.takes_commands();
                *self = Self::new(Scanner::new(takes_commands));
                self.failed = Some(error);
                Err(error)
            }
        }
    }

    /// As [`decode`](Self::decode), but the stream goes on after a command that has too many bytes
    /// or words. Must not be called after an error.
    pub(crate) fn decode_or_skip<'a, 'b: 'a>(
        &'a mut self,
        input: &mut &'b [u8],
    ) -> Result<Decoded<'a>, WireError> {
        if self.skipper.is_none() {
            match self.advance(input) {
                Ok(Some(whole)) => return Ok(Decoded::Command(self.frame(whole))),
                Ok(None) => return Ok(Decoded::Incomplete),
                Err(WireError::TooLong | WireError::TooMany) => {}
                Err(error) => return Err(error),
            }
            self.skipper.insert(Skipper::default()).skip(&mut &self.partial[..])?;
            self.reset();
        }
        if !self.skipper.get_or_insert_default().skip(input)? {
            return Ok(Decoded::Incomplete);
        }
        self.skipper = None;
        Ok(Decoded::Skipped)
    }

    /// Whether a command beyond the limits has arrived in part.
    pub(crate) const fn is_skipping(&self) -> bool {
        self.skipper.is_some()
    }

    /// Checks that no message is incomplete, at the end of a frame or stream.
    ///
    /// # Errors
    ///
    /// [`WireError::Truncated`] if one is, or the error of the stream. The state does not change.
    pub fn finish(&self) -> Result<(), WireError> {
        match self.failed {
            Some(error) => Err(error),
            None if self.is_skipping() => Err(WireError::Truncated),
            None if self.is_delivered || self.partial.is_empty() => Ok(()),
            None => Err(WireError::Truncated),
        }
    }

    /// Returns the allocated memory in bytes. O(1).
    pub fn bytes(&self) -> usize {
        self.partial.capacity() + self.scanner.bytes()
    }

    fn frame<'a>(&'a self, whole: Whole<'a>) -> Frame<'a> {
        match whole {
            Whole::Input(bytes) => Frame::new(bytes, self.scanner.tokens()),
            Whole::Partial => Frame::new(&self.partial, self.scanner.tokens()),
        }
    }

    fn advance<'b>(&mut self, input: &mut &'b [u8]) -> Result<Option<Whole<'b>>, WireError> {
        if mem::take(&mut self.is_delivered) {
            self.reset();
        }
        loop {
            let is_partial = !self.partial.is_empty();
            if is_partial {
                if input.is_empty() {
                    return Ok(None);
                }
                self.add(input);
            }
            let scan = self.scanner.scan(if is_partial { &self.partial } else { input })?;
            match scan {
                ScanProgress::Whole(end) => {
                    let whole =
                        if is_partial { Whole::Partial } else { Whole::Input(take(input, end)) };
                    if !self.scanner.is_empty_command() {
                        self.is_delivered = true;
                        return Ok(Some(whole));
                    }
                    self.reset();
                }
                ScanProgress::Inline(end) => {
                    let line = if is_partial {
                        mem::take(&mut self.partial)
                    } else {
                        take(input, end).to_vec()
                    };
                    self.reset();
                    self.scanner.split(&line, &mut self.partial)?;
                    if !self.scanner.is_empty_command() {
                        self.is_delivered = true;
                        return Ok(Some(Whole::Partial));
                    }
                    self.reset();
                }
                ScanProgress::Line | ScanProgress::Body if is_partial => {}
                ScanProgress::Line | ScanProgress::Body => {
                    let rest = take(input, input.len());
                    self.grow(rest);
                    return Ok(None);
                }
            }
        }
    }

    /// Adds the missing bytes of the message, as far as they are in `input`, but none of the next
    /// message.
    fn add(&mut self, input: &mut &[u8]) {
        let held = self.partial.len();
        let wanted = if let Some(missing) = self.scanner.missing(held) {
            missing.min(input.len())
        } else {
            let room = self.scanner.line_limit().saturating_sub(held).min(input.len());
            let end = input[..room].iter().position(|&byte| byte == b'\n');
            end.map_or(room, |end| end + 1)
        };
        let more = take(input, wanted);
        self.grow(more);
    }

    /// Doubles the capacity when needed, up to the size of one frame.
    fn grow(&mut self, more: &[u8]) {
        let wanted = self.partial.len() + more.len();
        if wanted > self.partial.capacity() {
            let doubled = (2 * self.partial.capacity()).min(FRAME_BYTES_MAX);
            self.partial.reserve_exact(doubled.max(wanted) - self.partial.len());
        }
        self.partial.extend_from_slice(more);
    }

    fn reset(&mut self) {
        self.scanner.reset();
        self.partial.clear();
        if self.partial.capacity() > KEPT_BYTES_MAX {
            self.partial = Vec::new();
        }
    }
}

/// Up to this capacity, the buffer is kept for the next incomplete message. Larger ones are freed,
/// so that one large value does not cost memory for the rest of the connection.
const KEPT_BYTES_MAX: usize = 4096;

fn take<'b>(input: &mut &'b [u8], len: usize) -> &'b [u8] {
    let (head, tail) = input.split_at(len);
    *input = tail;
    head
}

impl fmt::Debug for Decoder {
    // The content may include a password.
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Decoder")
            .field("partial", &self.partial.len())
            .field("failed", &self.failed)
            .finish_non_exhaustive()
    }
}
