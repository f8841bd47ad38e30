//! Comma-separated lists, quoted strings and parameters (RFC 9110, 5.6.1, 5.6.4, 5.6.6).
//!
//! A comma inside a quoted string does not end a member, so `extension="max-age=3600"` is one
//! member. A quotation mark only starts a string after `=` and if the string is closed. Otherwise
//! an unclosed one would hide all members after it, such as `no-store`.

use super::text::{split_at_byte, trim, until};

/// Returns the non-empty members of `list`, without surrounding white space.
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
