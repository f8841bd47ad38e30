//! Header blocks as text: lines `name:value\n` in their order, with names in lower case.
//!
//! Reading copies and allocates nothing: a field is two slices of the block. Lines without a colon
//! or a name are skipped.

use super::list::TokenList;
use super::text::{split_at_byte, trim, until};

/// The maximum length of a header block in bytes. Longer ones are neither stored nor used. Node
/// limits them to 16 KiB by default, most servers to 8 or 32.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of lines in a block. It bounds the loops that compare all lines with each
/// other.
pub const HEAD_LINES_MAX: usize = 1_000;

/// The header fields of one message.
#[derive(Debug, Clone, Copy)]
pub struct Fields<'a> {
    block: &'a str,
}

/// A field's name in lower case, and its value without surrounding white space.
pub type Field<'a> = (&'a str, &'a str);

impl<'a> Fields<'a> {
    /// Returns the fields of `block` without parsing it.
    pub const fn new(block: &'a str) -> Self {
        Self { block }
    }

    /// Whether the block is longer than [`HEAD_BYTES_MAX`] or has more than [`HEAD_LINES_MAX`]
    /// lines.
    pub fn is_too_long(self) -> bool {
        let length = self.block.len();
        // Skips the count for short blocks, which cannot have that many lines.
        length > HEAD_BYTES_MAX
            || length > HEAD_LINES_MAX
                && self.block.bytes().filter(|&byte| byte == b'\n').count() > HEAD_LINES_MAX
    }

    /// Returns the block itself.
    pub const fn block(self) -> &'a str {
        self.block
    }

    /// Returns the fields in their order.
    pub const fn iter(self) -> Iter<'a> {
        Iter { rest: self.block }
    }

    /// Returns the values of all fields `name`, in upper or lower case, in their order. O(length of
    /// the block).
    pub const fn values<'n>(self, name: &'n str) -> Values<'a, 'n> {
        Values { fields: self.iter(), name }
    }

    /// Returns the value of the first field `name`.
    pub fn first(self, name: &str) -> Option<&'a str> {
        self.values(name).next()
    }

    /// Returns the list members of all fields `name`, which must not contain quoted strings.
    pub(super) fn tokens<'n>(self, name: &'n str) -> ListMembers<'a, 'n> {
        ListMembers { lines: self.values(name), line: TokenList::of("") }
    }
}

impl<'a> IntoIterator for Fields<'a> {
    type Item = Field<'a>;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

/// An iterator over the fields of a block.
#[derive(Debug, Clone)]
pub struct Iter<'a> {
    rest: &'a str,
}

impl<'a> Iterator for Iter<'a> {
    type Item = Field<'a>;

    #[inline(never)] // For size: many loops use it.
    fn next(&mut self) -> Option<Field<'a>> {
        while !self.rest.is_empty() {
            let line = until(&mut self.rest, b'\n');
            if let Some((name, value)) = split_at_byte(line, b':')
                && !name.is_empty()
            {
                return Some((name, trim(value)));
            }
        }
        None
    }
}

/// An iterator over the values of the fields with one name.
#[derive(Debug, Clone)]
pub struct Values<'a, 'n> {
    fields: Iter<'a>,
    name: &'n str,
}

impl<'a> Iterator for Values<'a, '_> {
    type Item = &'a str;

    #[inline(never)]
    fn next(&mut self) -> Option<&'a str> {
        loop {
            let (name, value) = self.fields.next()?;
            if name.eq_ignore_ascii_case(self.name) {
                return Some(value);
            }
        }
    }
}

/// An iterator over the list members of several lines.
pub(super) struct ListMembers<'a, 'n> {
    lines: Values<'a, 'n>,
    line: TokenList<'a>,
}

impl<'a> Iterator for ListMembers<'a, '_> {
    type Item = &'a str;

    #[inline(never)]
    fn next(&mut self) -> Option<&'a str> {
        loop {
            if let Some(token) = self.line.next() {
                return Some(token);
            }
            self.line = TokenList::of(self.lines.next()?);
        }
    }
}
