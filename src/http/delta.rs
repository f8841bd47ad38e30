//! Durations in whole seconds: delta-seconds (RFC 9111, 1.2.2).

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

/// Returns the age that a line of Age gives; `earlier` is that of a previous line. Several lines,
/// or anything but one number, give the maximum age. RFC 9111 allows a cache to ignore such a line
/// or to use a list's first member (5.1), but encourages it to treat responses with invalid
/// freshness information as stale (4.2.1).
pub(super) fn age_value_ms(line: &str, earlier: Option<i64>) -> i64 {
    let seconds = if earlier.is_some() { None } else { delta_seconds(line) };
    seconds.unwrap_or(DELTA_MAX) * 1_000
}
