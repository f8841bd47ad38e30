//! Header blocks as text: lines `name:value\n` in their order, with names in lower case.
//!
//! Reading copies and allocates nothing: a field is two slices of the block. Lines without a colon
//! or a name are skipped.

use alloc::string::String;
use core::iter::from_fn;

/// The maximum length of a header block in bytes. Longer ones are neither stored nor used. Node
/// limits them to 16 KiB by default, most servers to 8 or 32.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of lines in a block. It bounds the loops that compare all lines with each
/// other.
pub const HEAD_LINES_MAX: usize = 1_000;

/// The header fields of one message.
#[derive(Debug, Clone, Copy, Default)]
pub struct Fields<'a> {
    block: &'a str,
}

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

    /// Returns the fields in their order: the name, and the value without surrounding white space.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let mut rest = self.block;
        from_fn(move || next_field(&mut rest))
    }

    /// Returns the values of all fields `name`, in upper or lower case, in their order. O(length of
    /// the block).
    pub fn values(self, name: &str) -> impl Iterator<Item = &'a str> {
        self.iter().filter_map(move |(own, value)| own.eq_ignore_ascii_case(name).then_some(value))
    }

    /// Returns the value of the first field `name`.
    pub fn first(self, name: &str) -> Option<&'a str> {
        self.values(name).next()
    }

    /// Returns the list members of all fields `name`, which must not contain quoted strings.
    pub(super) fn tokens(self, name: &str) -> impl Iterator<Item = &'a str> {
        self.values(name).flat_map(tokens)
    }
}

/// Removes and returns the first field of a block.
#[inline(never)] // For size: many loops use it.
fn next_field<'a>(rest: &mut &'a str) -> Option<(&'a str, &'a str)> {
    while !rest.is_empty() {
        if let Some((name, value)) = split_at_byte(until(rest, b'\n'), b':')
            && !name.is_empty()
        {
            return Some((name, trim(value)));
        }
    }
    None
}

/// Returns the non-empty members of a list without quoted strings.
pub(super) fn tokens(mut list: &str) -> impl Iterator<Item = &str> {
    from_fn(move || (!list.is_empty()).then(|| trim(until(&mut list, b','))))
        .filter(|token| !token.is_empty())
}

/// Returns the non-empty members of `list`, without surrounding white space.
///
/// A comma inside a quoted string does not end a member, so `extension="max-age=3600"` is one
/// member. A quotation mark only starts a string after `=` and if the string is closed. Otherwise
/// an unclosed one would hide all members after it, such as `no-store`.
pub(super) fn members(mut list: &str) -> impl Iterator<Item = &str> {
    let all = from_fn(move || {
        if list.is_empty() {
            return None;
        }
        let (member, rest) = list.split_at_checked(end_of_member(list.as_bytes()))?;
        list = rest.get(1..).unwrap_or_default();
        Some(trim(member))
    });
    all.filter(|member| !member.is_empty())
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
    let inside = text.strip_circumfix('"', '"');
    inside.unwrap_or(text)
}

/// Returns the text before the first `byte`, and leaves the text after it in `rest`.
fn until<'a>(rest: &mut &'a str, byte: u8) -> &'a str {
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

/// Appends a field to a block.
#[inline(never)] // For size: many callers.
pub(super) fn push_line(lines: &mut String, name: &str, value: &str) {
    lines.push_str(name);
    lines.push(':');
    lines.push_str(value);
    lines.push('\n');
}

/// Appends a number. `core::fmt` would double the size of the module.
pub(super) fn push_number(text: &mut String, number: u64) {
    if number >= 10 {
        push_number(text, number / 10);
    }
    text.push(char::from(b'0' + (number % 10) as u8));
}
