//! A complete message, in the bytes in which it arrived.
//!
//! The scanner returns a flat list of elements in their order; an aggregate is followed by its
//! elements. So commands are parsed without a tree, which [`Frame::value`] builds if needed.

use core::{array, fmt};

use super::error::{CommandError, WireError};
use super::number;
use super::version::Version;

/// The position of a text in its message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TextSpan {
    pub(super) start: u32,
    pub(super) end: u32,
}

impl TextSpan {
    pub(super) fn new(start: usize, end: usize) -> Self {
        Self { start: start as u32, end: end as u32 }
    }

    pub(super) fn of(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.start as usize..self.end as usize]
    }
}

/// An element of a message.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Element {
    Bulk(TextSpan),
    Simple(TextSpan),
    Error(TextSpan),
    Verbatim(TextSpan),
    Double(TextSpan),
    Big(TextSpan),
    Integer(i64),
    Boolean(bool),
    Null,
    Array(u32),
    Set(u32),
    Push(u32),
    /// The number of pairs.
    Map(u32),
}

const _: () = assert!(size_of::<Element>() == 16, "as `DECODER_BYTES_MAX` counts it");

/// A complete message.
///
/// `Debug` prints only its size, since commands may contain passwords.
#[derive(Clone, Copy)]
pub struct Frame<'a> {
    bytes: &'a [u8],
    tokens: &'a [Element],
}

impl<'a> Frame<'a> {
    pub(super) const fn new(bytes: &'a [u8], tokens: &'a [Element]) -> Self {
        Self { bytes, tokens }
    }

    /// Whether this is a push, which answers no request.
    pub fn is_push(self) -> bool {
        matches!(self.tokens.first(), Some(Element::Push(_)))
    }

    /// Returns the words of a command.
    ///
    /// # Errors
    ///
    /// [`CommandError::Shape`] if it is not an array of strings with at least one.
    pub fn words(self) -> Result<Words<'a>, CommandError> {
        let Some((Element::Array(_), tokens)) = self.tokens.split_first() else {
            return Err(CommandError::Shape);
        };
        let is_flat = tokens.iter().all(|token| matches!(token, Element::Bulk(_)));
        if tokens.is_empty() || !is_flat {
            return Err(CommandError::Shape);
        }
        Ok(Words { bytes: self.bytes, tokens })
    }

    /// Appends the command to `out` as it arrived; an inline command in the normal format.
    #[cfg(feature = "node")]
    pub fn append_to(self, out: &mut alloc::vec::Vec<u8>) {
        // In a normal command, the length of the array precedes the first word.
        match self.tokens.get(1) {
            Some(Element::Bulk(first)) if first.start == 0 => {
                let words: alloc::vec::Vec<_> = self.words().iter().flat_map(Words::iter).collect();
                super::Encoder::new(out, super::Protocol::Resp3).command(&words);
            }
            _ => out.extend_from_slice(self.bytes),
        }
    }
}

impl fmt::Debug for Frame<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Frame")
            .field("bytes", &self.bytes.len())
            .field("elements", &self.tokens.len())
            .finish()
    }
}

/// Words of a command, borrowed from its message.
///
/// `Debug` prints only their number.
#[derive(Clone, Copy)]
pub struct Words<'a> {
    bytes: &'a [u8],
    tokens: &'a [Element],
}

impl<'a> Words<'a> {
    /// Returns the number of words. O(1).
    pub const fn len(&self) -> usize {
        self.tokens.len()
    }

    /// Whether there are no words. O(1).
    pub const fn is_empty(&self) -> bool {
        self.tokens.is_empty()
    }

    /// Returns the word at index `at`. O(1).
    pub fn get(&self, at: usize) -> Option<&'a [u8]> {
        match self.tokens.get(at) {
            Some(Element::Bulk(span)) => Some(span.of(self.bytes)),
            _ => None,
        }
    }

    /// Returns an iterator over the words.
    pub fn iter(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let words = *self;
        (0..words.len()).map_while(move |at| words.get(at))
    }

    /// Returns the first and second word, the third and fourth, and so on.
    pub fn pairs(&self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        self.iter().step_by(2).zip(self.iter().skip(1).step_by(2))
    }

    /// Returns the first `N` words and the others; `None` if there are fewer.
    pub(super) fn split<const N: usize>(self) -> Option<([&'a [u8]; N], Self)> {
        let rest = Self { tokens: self.tokens.get(N..)?, ..self };
        Some((array::from_fn(|at| self.get(at).unwrap_or_default()), rest))
    }
}

impl PartialEq for Words<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Words<'_> {}

impl fmt::Debug for Words<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Words").field("len", &self.len()).finish()
    }
}

/// Reads the elements in order, consuming this copy of the frame. An unexpected element is a
/// [`WireError::Reply`].
impl<'a> Frame<'a> {
    pub(super) fn token(&mut self) -> Result<Element, WireError> {
        let (first, rest) = self.tokens.split_first().ok_or(WireError::Reply)?;
        self.tokens = rest;
        Ok(*first)
    }

    pub(super) fn text_of(&self, span: TextSpan) -> &'a [u8] {
        span.of(self.bytes)
    }

    /// Returns a string.
    pub(super) fn text(&mut self) -> Result<&'a [u8], WireError> {
        self.text_or_null()?.ok_or(WireError::Reply)
    }

    /// Returns a string, or `None` for null.
    pub(super) fn text_or_null(&mut self) -> Result<Option<&'a [u8]>, WireError> {
        match self.token()? {
            Element::Bulk(span) | Element::Simple(span) => Ok(Some(self.text_of(span))),
            Element::Null => Ok(None),
            _ => Err(WireError::Reply),
        }
    }

    /// Returns a number that was sent as an integer or as digits.
    pub(super) fn unsigned(&mut self) -> Result<u64, WireError> {
        let number = match self.token()? {
            Element::Integer(number) => number.try_into().ok(),
            Element::Big(span) | Element::Bulk(span) => number::unsigned(self.text_of(span)),
            _ => None,
        };
        number.ok_or(WireError::Reply)
    }

    pub(super) fn version(&mut self) -> Result<Version, WireError> {
        let bytes = self.text()?.try_into().map_err(|_| WireError::Reply)?;
        Ok(Version::from_bytes(bytes))
    }

    /// Ignores the remaining elements.
    pub(super) fn skip(&mut self) {
        self.tokens = &[];
    }

    /// Checks that no elements remain.
    pub(super) fn end(&self) -> Result<(), WireError> {
        if self.tokens.is_empty() { Ok(()) } else { Err(WireError::Reply) }
    }
}
