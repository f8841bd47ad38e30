//! Durations in whole seconds: delta-seconds (RFC 9111, 1.2.2).

use super::fields::TokenList;

/// Larger numbers are read as this one.
pub const DELTA_MAX: i64 = 1 << 31;

/// Parses `text`; larger numbers become [`DELTA_MAX`]. `None` unless all characters are digits.
pub(super) fn delta_seconds(text: &str) -> Option<i64> {
    let mut seconds = 0_i64;
    for byte in text.bytes() {
        let digit = byte.wrapping_sub(b'0');
        if digit > 9 {
            return None;
        }
        seconds = (seconds * 10 + i64::from(digit)).min(DELTA_MAX);
    }
    (!text.is_empty()).then_some(seconds)
}

/// Returns the age that a line of Age gives: that of its first member, or 0 if that is invalid
/// (RFC 9111, 5.1). `None` if the line has no member.
pub(super) fn age_value_ms(line: &str) -> Option<i64> {
    let first = TokenList::of(line).next()?;
    Some(delta_seconds(first).unwrap_or(0) * 1_000)
}
