//! Times of the configuration file as milliseconds since the Unix epoch.

use toml::value::{Datetime, Offset};

use crate::time::date::days_since_1970;

/// Converts a date and time with its offset; `None` without one, and for times before 1970.
pub(crate) fn utc_ms(at: &Datetime) -> Option<u64> {
    let (date, time) = (at.date?, at.time?);
    let offset_minutes = match at.offset? {
        Offset::Z => 0,
        Offset::Custom { minutes } => i64::from(minutes),
    };
    if date.year < 1970 {
        return None;
    }
    let days = days_since_1970(date.year.into(), date.month.into(), date.day.into());
    let minutes = (days as u64 * 24 + u64::from(time.hour)) * 60 + u64::from(time.minute);
    let minutes = minutes.checked_add_signed(-offset_minutes)?;
    let seconds = minutes * 60 + u64::from(time.second.unwrap_or(0));
    Some(seconds * 1000 + u64::from(time.nanosecond.unwrap_or(0)) / 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_are_counted_over_leap_years() {
        for (date, days) in [
            ("1970-01-01", 0),
            ("2000-02-29", 11_016),
            ("2000-03-01", 11_017),
            ("2026-11-23", 20_780),
        ] {
            let time = format!("{date}T00:00:01.002Z").parse().expect("a date and time");
            assert_eq!(utc_ms(&time), Some(days * 86_400_000 + 1002), "{date}");
        }
        for (time, minutes) in [
            ("1970-01-02T01:30:00+01:30", Some(24 * 60)),
            ("1970-01-01T23:00:00-01:00", Some(24 * 60)),
            ("1970-01-01T00:00:00+01:00", None),
            ("1970-01-02T00:00:00", None),
        ] {
            let parsed = time.parse().expect("a date and time");
            assert_eq!(utc_ms(&parsed), minutes.map(|minutes| minutes * 60_000), "{time}");
        }
    }
}
