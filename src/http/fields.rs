//! Header blocks as text: lines `name:value\n` in their order, with names in lower case.
//!
//! Reading copies and allocates nothing: a field is two slices of the block. Lines without a colon
//! or a name are skipped.

use alloc::string::String;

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

/// The numbers; each is an index in `NAMES`.
pub(super) mod field {
    /// The first field about the body. Fields before it belong to the connection.
    pub(crate) const OF_BODY: usize = 9;
    /// The first field that is neither about the body nor the connection.
    pub(crate) const OTHERS: usize = 13;
    pub(crate) const CACHE_CONTROL: usize = 13;
    pub(crate) const EXPIRES: usize = 14;
    pub(crate) const DATE: usize = 15;
    pub(crate) const LAST_MODIFIED: usize = 16;
    pub(crate) const ETAG: usize = 17;
    pub(crate) const AGE: usize = 18;
    pub(crate) const VARY: usize = 19;
    pub(crate) const PRAGMA: usize = 20;
    pub(crate) const AUTHORIZATION: usize = 21;
    pub(crate) const RANGE: usize = 22;
    pub(crate) const IF_RANGE: usize = 23;
    pub(crate) const IF_NONE_MATCH: usize = 24;
    pub(crate) const IF_MODIFIED_SINCE: usize = 25;
    pub(crate) const IF_MATCH: usize = 26;
    pub(crate) const IF_UNMODIFIED_SINCE: usize = 27;
    pub(crate) const UNKNOWN: usize = 28;
}

const NAMES: [&str; field::UNKNOWN] = [
    // Fields of the connection (RFC 9111, 3.1; RFC 9110, 7.6.1).
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authentication-info",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "transfer-encoding",
    "upgrade",
    // Fields about the stored body, which an update must not change.
    "content-length",
    "content-encoding",
    "content-range",
    "content-md5",
    // Other fields that the rules read.
    "cache-control",
    "expires",
    "date",
    "last-modified",
    "etag",
    "age",
    "vary",
    "pragma",
    "authorization",
    "range",
    "if-range",
    "if-none-match",
    "if-modified-since",
    "if-match",
    "if-unmodified-since",
];

/// Returns the number of the field `name`, which is in lower case.
#[inline(never)]
pub(super) fn number_of(name: &str) -> usize {
    NAMES.iter().position(|known| *known == name).unwrap_or(field::UNKNOWN)
}

/// Returns the non-empty members of `list`, without surrounding white space.
///
/// A comma inside a quoted string does not end a member, so `extension="max-age=3600"` is one
/// member. A quotation mark only starts a string after `=` and if the string is closed. Otherwise
/// an unclosed one would hide all members after it, such as `no-store`.
pub(super) fn members(list: &str) -> Members<'_> {
    Members { rest: list }
}

/// An iterator over list members that may contain quoted strings.
pub(super) struct Members<'a> {
    rest: &'a str,
}

impl<'a> Iterator for Members<'a> {
    type Item = &'a str;

    #[inline(never)] // For size: many lists use it.
    fn next(&mut self) -> Option<&'a str> {
        while !self.rest.is_empty() {
            let end = end_of_member(self.rest.as_bytes());
            let member = trim(self.rest.get(..end)?);
            self.rest = self.rest.get(end + 1..).unwrap_or_default();
            if !member.is_empty() {
                return Some(member);
            }
        }
        None
    }
}

/// An iterator over list members without quoted strings.
pub(super) struct TokenList<'a> {
    rest: &'a str,
}

impl<'a> TokenList<'a> {
    pub(super) const fn of(list: &'a str) -> Self {
        Self { rest: list }
    }
}

impl<'a> Iterator for TokenList<'a> {
    type Item = &'a str;

    #[inline(never)]
    fn next(&mut self) -> Option<&'a str> {
        while !self.rest.is_empty() {
            let token = trim(until(&mut self.rest, b','));
            if !token.is_empty() {
                return Some(token);
            }
        }
        None
    }
}

/// Returns the end of the first member of `text`.
fn end_of_member(text: &[u8]) -> usize {
    let mut at = 0;
    let mut is_after_equals = false;
    while let Some(&byte) = text.get(at) {
        if byte == b',' {
            return at;
        }
        if byte == b'"' && is_after_equals {
            at = end_of_string(text, at).unwrap_or(at);
        }
        is_after_equals = byte == b'=';
        at += 1;
    }
    at
}

/// Returns the position of the quotation mark that closes the string at `start`.
fn end_of_string(text: &[u8], start: usize) -> Option<usize> {
    let mut at = start + 1;
    loop {
        match text.get(at)? {
            b'"' => return Some(at),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// Splits a member into its name and the argument after `=`, without quotation marks.
pub(super) fn argument(member: &str) -> (&str, Option<&str>) {
    match split_at_byte(member, b'=') {
        Some((name, value)) => (name, Some(unquoted(value))),
        None => (member, None),
    }
}

/// Returns the content of a quoted string, or any other text unchanged.
fn unquoted(text: &str) -> &str {
    let inside = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    inside.unwrap_or(text)
}

/// Returns the text before the first `byte`, and leaves the text after it in `rest`.
pub(super) fn until<'a>(rest: &mut &'a str, byte: u8) -> &'a str {
    let (before, after) = split_at_byte(rest, byte).unwrap_or((rest, ""));
    *rest = after;
    before
}

/// Splits `text` at the first `byte`, which is ASCII.
#[inline(never)]
pub(super) fn split_at_byte(text: &str, byte: u8) -> Option<(&str, &str)> {
    let at = text.as_bytes().iter().position(|&other| other == byte)?;
    Some((text.get(..at)?, text.get(at + 1..)?))
}

/// Removes optional white space (RFC 9110, 5.6.3) and carriage returns from both ends.
#[inline(never)]
pub(super) fn trim(text: &str) -> &str {
    let mut bytes = text.as_bytes();
    let is_space = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\r');
    while let [first, rest @ ..] = bytes
        && is_space(first)
    {
        bytes = rest;
    }
    let start = text.len() - bytes.len();
    while let [rest @ .., last] = bytes
        && is_space(last)
    {
        bytes = rest;
    }
    text.get(start..start + bytes.len()).unwrap_or_default()
}

/// Appends a number. `core::fmt` would double the size of the module.
pub(super) fn push_number(text: &mut String, number: u64) {
    if number >= 10 {
        push_number(text, number / 10);
    }
    text.push(char::from(b'0' + (number % 10) as u8));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_number_is_the_place_of_its_name() {
        let places = [
            (field::OF_BODY, "content-length"),
            (field::OTHERS, "cache-control"),
            (field::CACHE_CONTROL, "cache-control"),
            (field::EXPIRES, "expires"),
            (field::DATE, "date"),
            (field::LAST_MODIFIED, "last-modified"),
            (field::ETAG, "etag"),
            (field::AGE, "age"),
            (field::VARY, "vary"),
            (field::PRAGMA, "pragma"),
            (field::AUTHORIZATION, "authorization"),
            (field::RANGE, "range"),
            (field::IF_RANGE, "if-range"),
            (field::IF_NONE_MATCH, "if-none-match"),
            (field::IF_MODIFIED_SINCE, "if-modified-since"),
            (field::IF_MATCH, "if-match"),
            (field::IF_UNMODIFIED_SINCE, "if-unmodified-since"),
            (field::UNKNOWN, "Age"),
        ];
        for (number, name) in places {
            assert_eq!(number_of(name), number, "{name}");
        }
    }
}
