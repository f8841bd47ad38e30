//! Parses the arguments that several commands have: keys, numbers, TTLs and options.
//!
//! `name` is the command in lower case, for the error.

use super::error::CommandError;
use super::frame::Words;
use super::limits::KEY_BYTES_MAX;
use super::number;

/// The condition of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Condition {
    /// No condition.
    #[default]
    Always,
    /// `NX`: the key has no entry.
    IfAbsent,
    /// `XX`: the key has an entry.
    IfPresent,
}

impl Condition {
    /// Whether the condition is met.
    pub(crate) const fn allows(self, exists: bool) -> bool {
        match self {
            Self::Always => true,
            Self::IfAbsent => !exists,
            Self::IfPresent => exists,
        }
    }
}

pub(super) type Parsed<T> = Result<T, CommandError>;

/// Returns the first `N` arguments and the others.
pub(super) fn leading<'a, const N: usize>(
    name: &'static str,
    words: Words<'a>,
) -> Parsed<([&'a [u8]; N], Words<'a>)> {
    words.split().ok_or(CommandError::Arity(name))
}

/// Returns the arguments if there are exactly `N`.
pub(super) fn exactly<'a, const N: usize>(
    name: &'static str,
    words: Words<'a>,
) -> Parsed<[&'a [u8]; N]> {
    let (all, rest) = leading(name, words)?;
    if rest.is_empty() { Ok(all) } else { Err(CommandError::Arity(name)) }
}

/// Returns the argument if there is one; more are an error.
pub(super) fn optional<'a>(name: &'static str, words: Words<'a>) -> Parsed<Option<&'a [u8]>> {
    if words.len() > 1 { Err(CommandError::Arity(name)) } else { Ok(words.get(0)) }
}

/// Returns `key` unless it is too long.
pub(super) fn checked(key: &[u8]) -> Parsed<&[u8]> {
    if key.len() <= KEY_BYTES_MAX { Ok(key) } else { Err(CommandError::Key) }
}

/// Returns the arguments if they are one or more keys.
pub(super) fn keys<'a>(name: &'static str, words: Words<'a>) -> Parsed<Words<'a>> {
    if words.is_empty() {
        return Err(CommandError::Arity(name));
    }
    words.iter().try_for_each(|key| checked(key).map(drop))?;
    Ok(words)
}

pub(super) fn integer(text: &[u8]) -> Parsed<i64> {
    number::signed(text).ok_or(CommandError::Integer)
}

pub(super) fn unsigned(text: &[u8]) -> Parsed<u64> {
    number::unsigned(text).ok_or(CommandError::Integer)
}

/// Parses a number of units as milliseconds. Negative ones become zero.
pub(super) fn millis(name: &'static str, text: &[u8], unit_ms: i64) -> Parsed<u64> {
    let ms = integer(text)?.checked_mul(unit_ms).ok_or(CommandError::Ttl(name))?;
    Ok(ms.max(0) as u64)
}

/// As [`millis`], but only above zero.
pub(super) fn positive_millis(name: &'static str, text: &[u8], unit_ms: i64) -> Parsed<u64> {
    Some(millis(name, text, unit_ms)?).filter(|&ms| ms > 0).ok_or(CommandError::Ttl(name))
}

/// The longest name of a command or option.
pub(super) const NAME_BYTES_MAX: usize = 16;

/// Returns `word` in upper case; empty if it is longer than any known name.
pub(super) fn upper<'a>(word: &[u8], buffer: &'a mut [u8; NAME_BYTES_MAX]) -> &'a [u8] {
    let Some(upper) = buffer.get_mut(..word.len()) else { return b"" };
    upper.copy_from_slice(word);
    upper.make_ascii_uppercase();
    upper
}
