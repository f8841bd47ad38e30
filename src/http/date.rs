//! Parses HTTP-date in its three formats (RFC 9110, 5.6.7).
//!
//! ```text
//! Sun, 06 Nov 1994 08:49:37 GMT    IMF-fixdate
//! Sunday, 06-Nov-94 08:49:37 GMT   RFC 850
//! Sun Nov  6 08:49:37 1994         asctime
//! ```
//!
//! The parser is strict, because an invalid date in Expires means "already expired". Spaces must
//! match, and the day must exist in its month. The weekday must be a valid name, but may be the
//! wrong day. Letters match in any case (RFC 9111, 4.2). No dependency of the WebAssembly module
//! parses dates, and `Date.parse` of JavaScript accepts invalid ones.

use crate::time::date::days_since_1970;

const DAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const MONTHS: &str = "JanFebMarAprMayJunJulAugSepOctNovDec";

// The formats after the weekday. A letter of `PARTS` is a digit of that part, `O` a letter of the
// month, `_` a digit of the day or a space. Every other character stands for itself; such
// letters are in upper case.
const IMF_FIXDATE: &str = ", dd OOO yyyy hh:mm:ss GMT";
const RFC_850: &str = ", dd-OOO-yy hh:mm:ss GMT";
const ASCTIME: &str = " OOO _d hh:mm:ss yyyy";
const PARTS: &[u8; 5] = b"ydhms";

/// Returns the date in `text` in milliseconds since 1970. A year of two digits that would be more
/// than 50 years after `now_ms` is in the previous century.
pub fn http_date(text: &str, now_ms: i64) -> Option<i64> {
    let bytes = text.as_bytes();
    let comma = bytes.iter().position(|&byte| byte == b',');
    let (length, format) = match comma {
        None => (3, ASCTIME),
        Some(3) => (3, IMF_FIXDATE),
        Some(at) => (at, RFC_850),
    };
    let (weekday, rest) = bytes.split_at_checked(length)?;
    let is_whole = length != 3;
    let is_weekday = DAYS.iter().any(|day| {
        let name = day.as_bytes().get(..if is_whole { day.len() } else { 3 });
        name.is_some_and(|name| name.eq_ignore_ascii_case(weekday))
    });
    let ([mut year, day, hour, minute, second], month) = read(rest, format.as_bytes())?;
    if is_whole {
        let this_year = year_of(now_ms);
        year += this_year - this_year.rem_euclid(100);
        if year > this_year + 50 {
            year -= 100;
        }
    }
    // Seconds may be 60: a leap second.
    let is_time = hour < 24 && minute < 60 && second <= 60;
    let seconds = hour * 3600 + minute * 60 + second;
    if is_weekday && is_time { moment((year, month, day), seconds) } else { None }
}

/// Parses `text` by a format. Returns the numbers in the order of `PARTS`, and the month from 1.
fn read(text: &[u8], format: &[u8]) -> Option<([i64; 5], i64)> {
    let (mut parts, mut month) = ([0; 5], 0);
    if text.len() != format.len() {
        return None;
    }
    for (at, (&byte, &sign)) in text.iter().zip(format).enumerate() {
        let sign = match (sign, byte) {
            (b'_', b' ') => b' ',
            (b'_', _) => b'd',
            _ => sign,
        };
        if sign == b'O' {
            if month == 0 {
                let given = text.get(at..at + 3)?;
                let mut names = (1..).zip(MONTHS.as_bytes().as_chunks::<3>().0);
                month = names.find(|(_, name)| name.eq_ignore_ascii_case(given))?.0;
            }
        } else if let Some(part) = PARTS.iter().position(|&part| part == sign) {
            let digit = byte.wrapping_sub(b'0');
            if digit > 9 {
                return None;
            }
            parts[part] = parts[part] * 10 + i64::from(digit);
        } else if byte.to_ascii_uppercase() != sign {
            return None;
        }
    }
    Some((parts, month))
}

fn moment((year, month, day): (i64, i64, i64), seconds: i64) -> Option<i64> {
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let length = match month {
        2 => 28 + i64::from(is_leap),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let is_day = (1..=length).contains(&day);
    is_day.then(|| (days_since_1970(year, month, day) * 86_400 + seconds) * 1_000)
}

/// Returns the year of `now_ms`. Around New Year it may be off by one, which does not matter to the
/// rule of 50 years.
const fn year_of(now_ms: i64) -> i64 {
    1970 + now_ms.div_euclid(31_556_952_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_700_000_000_000;

    #[test]
    fn the_three_formats_name_the_same_moment() {
        for text in [
            "Sun, 06 Nov 1994 08:49:37 GMT",
            "Sunday, 06-Nov-94 08:49:37 GMT",
            "Sun Nov  6 08:49:37 1994",
        ] {
            assert_eq!(http_date(text, NOW), Some(784_111_777_000), "{text}");
        }
        assert_eq!(http_date("Thu, 01 Jan 1970 00:00:00 GMT", NOW), Some(0));
        assert_eq!(http_date("Tue, 29 Feb 2000 23:59:60 GMT", NOW), Some(951_868_800_000));
        assert_eq!(http_date("Fri, 31 Dec 9999 23:59:59 GMT", NOW), Some(253_402_300_799_000));
    }

    #[test]
    fn two_digits_of_a_year_are_past_if_they_would_be_too_far_ahead() {
        let in_2050 = http_date("Thu, 18 Aug 2050 02:01:18 GMT", NOW);
        assert_eq!(http_date("Thursday, 18-Aug-50 02:01:18 GMT", NOW), in_2050);
        let in_1980 = http_date("Mon, 18 Aug 1980 02:01:18 GMT", NOW);
        assert_eq!(http_date("Monday, 18-Aug-80 02:01:18 GMT", NOW), in_1980);
    }

    #[test]
    fn other_texts_are_no_dates() {
        for text in [
            "",
            "0",
            "-1",
            "Thu, 18 Aug 2050 02:01:18 UTC",
            "Thu, 18 Aug 2050 02:01:18 AEST",
            "Thu, 18 Aug 50 02:01:18 GMT",
            "Thu 18 Aug 2050 02:01:18 GMT",
            "Thu, 18  Aug  2050 02:01:18 GMT",
            "Thu, 18-Aug-2050 02:01:18 GMT",
            "Thu, 18 Aug 2050 02.01.18 GMT",
            "Thu, 18 Aug 2050 2:01:18 GMT",
            "Thu, 31 Jun 2050 02:01:18 GMT",
            "Tue, 29 Feb 2100 02:01:18 GMT",
            "Thu, 18 Aug 2050 24:01:18 GMT",
            "Thu, 18 Aug 2050 02:01:18 GMT, Thu, 18 Aug 2050 02:01:19 GMT",
            "äöü, 18 Aug 2050 02:01:18 GM",
        ] {
            assert_eq!(http_date(text, NOW), None, "{text}");
        }
    }
}
