//! The arguments of `SCAN`.

use super::error::CommandError;
use super::frame::{Words, checked, integer};
use super::{glob, number};

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyScan<'a> {
    /// Where to continue: 0 at first, then the cursor of the last answer.
    pub cursor: u64,
    /// The pattern of the keys; `None` for all.
    pub pattern: Option<&'a [u8]>,
    /// About how many keys to examine, at least one.
    pub count: usize,
    /// Whether strings are requested; no entry has another type.
    pub has_strings: bool,
}

impl<'a> KeyScan<'a> {
    pub(super) fn parse(words: Words<'a>) -> Result<Self, CommandError> {
        let Some((cursor, words)) = words.split_first() else {
            return Err(CommandError::Arity("scan"));
        };
        let cursor = number::unsigned(cursor).ok_or(CommandError::Integer)?;
        let mut scan = Self { cursor, pattern: None, count: COUNT, has_strings: true };
        if !words.len().is_multiple_of(2) {
            return Err(CommandError::Syntax);
        }
        let (names, values) = (words.iter().step_by(2), words.iter().skip(1).step_by(2));
        for (name, value) in names.zip(values) {
            if name.eq_ignore_ascii_case(b"MATCH") {
                scan.pattern = Some(checked(value)?);
            } else if name.eq_ignore_ascii_case(b"COUNT") {
                let count = usize::try_from(integer(value)?).unwrap_or_default();
                scan.count = if count > 0 { count } else { return Err(CommandError::Syntax) };
            } else if name.eq_ignore_ascii_case(b"TYPE") {
                scan.has_strings = value.eq_ignore_ascii_case(b"string");
            } else {
                return Err(CommandError::Syntax);
            }
        }
        Ok(scan)
    }

    /// Returns a scan of all keys that match `pattern`.
    pub(super) const fn all(pattern: &'a [u8]) -> Self {
        Self { cursor: 0, pattern: Some(pattern), count: ALL, has_strings: true }
    }

    /// Whether `key` matches the pattern.
    pub fn matches(&self, key: &[u8]) -> bool {
        self.pattern.is_none_or(|pattern| glob::matches(pattern, key))
    }

    /// Whether every key that matches the pattern starts with `prefix`.
    pub fn is_below(&self, prefix: &[u8]) -> bool {
        glob::begins_with(self.pattern.unwrap_or_default(), prefix)
    }
}

/// How many keys to examine at a time for all of them.
const ALL: usize = 1000;

/// The default for `count`.
const COUNT: usize = 10;
