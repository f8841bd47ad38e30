//! The arguments of `SCAN`, with key patterns as in Redis: `*`, `?`, `[a-z]`, `[^a-z]`, and `\`
//! before a literal character.
//!
//! Crates for globs match paths or UTF-8, with other rules for sets and escapes.

use super::arguments::{Parsed, checked, integer, leading, unsigned};
use super::error::CommandError;
use super::frame::Words;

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
    pub(super) fn parse(words: Words<'a>) -> Parsed<Self> {
        let ([cursor], words) = leading("scan", words)?;
        let cursor = unsigned(cursor)?;
        let mut scan = Self { cursor, pattern: None, count: COUNT, has_strings: true };
        if !words.len().is_multiple_of(2) {
            return Err(CommandError::Syntax);
        }
        for (name, value) in words.pairs() {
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
        self.pattern.is_none_or(|pattern| matches(pattern, key))
    }

    /// Whether every key that matches the pattern starts with `prefix`.
    pub fn is_below(&self, prefix: &[u8]) -> bool {
        let mut pattern = self.pattern.unwrap_or_default();
        prefix.iter().all(|&byte| match pattern {
            [b'*' | b'?' | b'[', ..] | [] => false,
            [b'\\', literal, rest @ ..] | [literal, rest @ ..] => {
                pattern = rest;
                *literal == byte
            }
        })
    }
}

/// The batch size of a scan for `KEYS`.
const ALL: usize = 1000;

/// The default for `count`.
const COUNT: usize = 10;

/// Whether `text` matches `pattern`. O(pattern × text): after a mismatch, only the last `*` is
/// extended.
fn matches(pattern: &[u8], text: &[u8]) -> bool {
    let (mut pattern, mut text) = (pattern, text);
    // The pattern after the last `*`, and the rest of the text if that `*` matches one more byte.
    let mut retry: Option<(&[u8], &[u8])> = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            retry = text.get(1..).map(|more| (rest, more));
            continue;
        }
        match (text, step(pattern, text.first().copied())) {
            ([], _) if pattern.is_empty() => return true,
            ([_, rest_of_text @ ..], Some(rest)) => (pattern, text) = (rest, rest_of_text),
            _ => {
                let Some((after, more)) = retry else { return false };
                (pattern, text) = (after, more);
                retry = more.get(1..).map(|more| (after, more));
            }
        }
    }
}

/// Matches one byte with the first part of the pattern, which is not `*`. Returns the rest of the
/// pattern.
fn step(pattern: &[u8], byte: Option<u8>) -> Option<&[u8]> {
    let byte = byte?;
    match pattern {
        [] => None,
        [b'?', rest @ ..] => Some(rest),
        [b'[', set @ ..] => {
            let excluded = set.strip_prefix(b"^");
            let (has, rest) = set_has(excluded.unwrap_or(set), byte);
            (has == excluded.is_none()).then_some(rest)
        }
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte).then_some(rest),
    }
}

/// Returns whether a set contains a byte, and the pattern after the set. Without a `]`, the set
/// extends to the end of the pattern.
fn set_has(mut set: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut has = false;
    loop {
        set = match set {
            [] => return (has, set),
            [b'\\', literal, rest @ ..] => {
                has |= *literal == byte;
                rest
            }
            [b']', rest @ ..] => return (has, rest),
            [first, b'-', last, rest @ ..] => {
                has |= (*first.min(last)..=*first.max(last)).contains(&byte);
                rest
            }
            [literal, rest @ ..] => {
                has |= *literal == byte;
                rest
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_mean_what_they_mean_to_redis() {
        for (pattern, yes, no) in [
            ("*", &["", "a", "a:b"][..], &[][..]),
            ("", &[""], &["a"]),
            ("user:*", &["user:", "user:1"], &["user", "auser:1"]),
            ("*:1", &["a:1", ":1", "a:1:1"], &["a:12"]),
            ("*a*b*", &["ab", "xaxbx", "aab"], &["ba", ""]),
            ("h?llo", &["hello", "hallo"], &["hllo", "heello"]),
            ("h[ae]llo", &["hello", "hallo"], &["hillo"]),
            ("h[^e]llo", &["hallo"], &["hello"]),
            ("[a-c][c-a]", &["ab", "ca"], &["ad"]),
            (r"\*[\]a]\\", &[r"*]\", r"*a\"], &[r"a]\"]),
            ("[abc", &["a", "c"], &["d", "ab", ""]),
            ("[]a", &[], &["a", "]a"]),
            ("a\\", &["a\\"], &["a"]),
            ("a**b", &["ab", "axb"], &["a"]),
        ] {
            for (texts, expected) in [(yes, true), (no, false)] {
                for text in texts {
                    let found = matches(pattern.as_bytes(), text.as_bytes());
                    assert_eq!(found, expected, "{pattern} {text}");
                }
            }
        }
    }

    #[test]
    fn many_stars_take_no_longer_than_one() {
        let pattern = "*a".repeat(500) + "b";
        assert!(!matches(pattern.as_bytes(), "a".repeat(1024).as_bytes()));
    }

    #[test]
    fn a_pattern_is_below_the_prefix_of_all_its_matches() {
        for (pattern, expected) in
            [("user:*", true), (r"us\er:1", true), ("user*", false), ("use?:*", false), ("", false)]
        {
            assert_eq!(KeyScan::all(pattern.as_bytes()).is_below(b"user:"), expected, "{pattern}");
        }
        assert!(KeyScan::all(b"*").is_below(b""));
    }
}
