//! The text of a `Date`: RFC 3339, with JavaScript's six digits and a sign for far years.

use core::fmt::Write;

const DAY: i64 = 86_400;
/// The seconds between 1970 and the furthest `Date`, in both directions.
const SECONDS_MAX: i64 = 100_000_000 * DAY;
/// The days of 400 years, after which the calendar repeats.
const ERA: i64 = 146_097;
/// The days from 1 March of the year 0 to 1970. A year that begins in March ends with its leap day.
const EPOCH: i64 = 719_468;

/// Returns the text of a time since 1970, if a `Date` can hold it. It has nine decimals if three
/// are too few; JavaScript ignores the other six.
pub(super) fn format(seconds: i64, nanos: u32) -> Option<String> {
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

/// Returns the seconds since 1970 of a text, and the nanoseconds after them.
pub(super) fn parse(text: &str) -> Option<(i64, u32)> {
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
    let days = days(year, month, day);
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

/// Returns the days from 1970 to a date.
const fn days(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + (153 * month + 2) / 5 + day - 1 - EPOCH
}

/// Returns the year, the month and the day that are so many days after 1970.
const fn civil(since_1970: i64) -> (i64, i64, i64) {
    // The estimate is the year that begins in March, or the one after it.
    let mut year = ((since_1970 + EPOCH) * 400).div_euclid(ERA) + 1;
    while days(year, 3, 1) > since_1970 {
        year -= 1;
    }
    let of_year = since_1970 - days(year, 3, 1);
    let month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month + 2) / 5 + 1;
    if month < 10 { (year, month + 3, day) } else { (year + 1, month - 9, day) }
}
