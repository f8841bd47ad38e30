//! Formats and parses RFC 3339 times. Years outside 0 to 9999 have a sign and six digits, as in JS.
//!
//! A crate for dates would be a large part of a page's download.

use alloc::format;
use alloc::string::String;
use core::fmt::Write;

const DAY: i64 = 86_400;
/// The seconds between 1970 and the furthest `Date`, in both directions.
const SECONDS_MAX: i64 = 100_000_000 * DAY;
/// The days of 400 years, after which the calendar repeats.
const ERA: i64 = 146_097;
/// The days from 1 March of the year 0 to 1970. A year that begins in March ends with its leap day.
const EPOCH: i64 = 719_468;

/// Formats a Unix time; `None` if it is outside the range of `Date`. The fraction has three digits,
/// or nine if needed; JavaScript ignores the last six.
pub(crate) fn format(seconds: i64, nanos: u32) -> Option<String> {
    if seconds < -SECONDS_MAX || (seconds, nanos) > (SECONDS_MAX, 0) {
        return None;
    }
    let (year, month, day) = civil(seconds.div_euclid(DAY));
    let time = seconds.rem_euclid(DAY);
    let mut text = match year {
        0..10_000 => format!("{year:04}"),
        _ => format!("{year:+07}"),
    };
    let fields =
        [('-', month), ('-', day), ('T', time / 3600), (':', time / 60 % 60), (':', time % 60)];
    for (before, field) in fields {
        _ = write!(text, "{before}{field:02}");
    }
    _ = write!(text, ".{nanos:09}");
    if nanos.is_multiple_of(1_000_000) {
        text.truncate(text.len() - 6);
    }
    text.push('Z');
    Some(text)
}

/// Parses a timestamp into Unix seconds and nanoseconds.
pub(crate) fn parse(text: &str) -> Option<(i64, u32)> {
    let rest = &mut text.as_bytes();
    let year = match sign(rest) {
        Some(sign) => sign * digits(rest, 6)?,
        None => digits(rest, 4)?,
    };
    let (month, day) = (field(rest, b"-", 12)?, field(rest, b"-", 31)?);
    let time = field(rest, b"Tt ", 23)? * 3600 + field(rest, b":", 59)? * 60;
    let time = time + field(rest, b":", 60)?;
    let mut nanos = 0;
    if skip(rest, b".").is_some() {
        let mut unit = 100_000_000;
        nanos = digits(rest, 1)? * unit;
        while let Some(digit) = digits(rest, 1) {
            unit /= 10;
            nanos += digit * unit;
        }
    }
    let offset = match sign(rest) {
        Some(sign) => sign * (digits(rest, 2)? * 3600 + field(rest, b":", 59)? * 60),
        None => skip(rest, b"Zz").map(|()| 0)?,
    };
    let days = days_since_1970(year, month, day);
    let is_valid = rest.is_empty() && civil(days) == (year, month, day);
    is_valid.then_some((days * DAY + time - offset, nanos as u32))
}

fn skip(rest: &mut &[u8], any_of: &[u8]) -> Option<()> {
    *rest = rest.split_first().filter(|(first, _)| any_of.contains(first))?.1;
    Some(())
}

fn sign(rest: &mut &[u8]) -> Option<i64> {
    skip(rest, b"+").map(|()| 1).or_else(|| skip(rest, b"-").map(|()| -1))
}

fn digits(rest: &mut &[u8], count: usize) -> Option<i64> {
    let (digits, after) = rest.split_at_checked(count)?;
    let add = |sum, &digit| Some(sum * 10 + i64::from(char::from(digit).to_digit(10)?));
    let number = digits.iter().try_fold(0, add)?;
    *rest = after;
    Some(number)
}

/// Reads one of the bytes `before`, and two digits.
fn field(rest: &mut &[u8], before: &[u8], most: i64) -> Option<i64> {
    skip(rest, before)?;
    digits(rest, 2).filter(|&number| number <= most)
}

/// Returns the days from 1970 to a date. Years count from March, so that the leap day is last.
pub(crate) const fn days_since_1970(year: i64, month: i64, day: i64) -> i64 {
    let year = if month < 3 { year - 1 } else { year };
    let day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    let leaps = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leaps + day_of_year - EPOCH
}

/// Converts days since 1970 to year, month and day.
const fn civil(since_1970: i64) -> (i64, i64, i64) {
    // The estimate is the year that begins in March, or the one after it.
    let mut year = ((since_1970 + EPOCH) * 400).div_euclid(ERA) + 1;
    while days_since_1970(year, 3, 1) > since_1970 {
        year -= 1;
    }
    let of_year = since_1970 - days_since_1970(year, 3, 1);
    let month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month + 2) / 5 + 1;
    if month < 10 { (year, month + 3, day) } else { (year + 1, month - 9, day) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_day_is_parsed_as_it_was_formatted() {
        let far = (-100_000_000..100_000_000).step_by(66_667);
        for day in far.chain(-800..800).chain(10_900..11_100) {
            let seconds = day * DAY + DAY - 1;
            assert_eq!(format(seconds, 1).and_then(|text| parse(&text)), Some((seconds, 1)));
        }
        assert_eq!(format(951_782_400, 0).as_deref(), Some("2000-02-29T00:00:00.000Z"));
        assert_eq!(format(SECONDS_MAX, 0).as_deref(), Some("+275760-09-13T00:00:00.000Z"));
        assert_eq!(format(-SECONDS_MAX, 0).as_deref(), Some("-271821-04-20T00:00:00.000Z"));
        assert_eq!(format(SECONDS_MAX, 1), None);
    }

    #[test]
    fn times_are_parsed_with_any_fraction_and_offset() {
        assert_eq!(parse("1970-01-01T01:30:00.5+01:30"), Some((0, 500_000_000)));
        assert_eq!(parse("1970-01-01T00:00:00.123456789-01:00"), Some((3600, 123_456_789)));
        for wrong in ["1900-02-29T00:00:00Z", "1970-01-01T00:00:00", "1970-01-01T00:00Z"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
