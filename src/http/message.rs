//! Parses the fields of a request or a response that the rules use, in one pass.

use core::ops::Deref;

use super::date::http_date;
use super::directive::{Directives, delta_seconds, flag, targeted};
use super::fields::{Fields, tokens};
use super::options::Options;
use super::vary;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum DateField {
    #[default]
    Absent,
    /// The field is not a valid date, or has several values.
    Invalid,
    At(i64),
}

impl DateField {
    pub(super) const fn moment(self) -> Option<i64> {
        if let Self::At(moment) = self { Some(moment) } else { None }
    }

    #[inline(never)]
    fn note(&mut self, text: &str, now_ms: i64) {
        let at = http_date(text, now_ms).map_or(Self::Invalid, Self::At);
        *self = if *self == Self::Absent || *self == at { at } else { Self::Invalid };
    }
}

/// The parsed fields of a response. Rarely used texts are read from the block when needed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ParsedHead {
    pub(super) status: u16,
    pub(super) directives: Directives,
    pub(super) expires: DateField,
    pub(super) date: DateField,
    pub(super) last_modified: DateField,
    pub(super) age_ms: Option<i64>,
    pub(super) varies: bool,
    pub(super) varies_by_all: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ResponseHead<'a> {
    pub(super) fields: Fields<'a>,
    pub(super) parsed: ParsedHead,
}

impl Deref for ResponseHead<'_> {
    type Target = ParsedHead;

    fn deref(&self) -> &ParsedHead {
        &self.parsed
    }
}

impl ParsedHead {
    /// Parses a block; `now_ms` determines the century of dates with two-digit years.
    #[inline(never)]
    pub(super) fn read(status: u16, fields: Fields<'_>, options: &Options, now_ms: i64) -> Self {
        let mut parsed = Self { status, ..Self::default() };
        for (name, value) in fields.iter() {
            match name {
                "cache-control" => parsed.directives.read(value),
                "expires" => parsed.expires.note(value, now_ms),
                "date" => parsed.date.note(value, now_ms),
                "last-modified" => parsed.last_modified.note(value, now_ms),
                "age" if parsed.age_ms.is_none() => {
                    // The first member counts, as 0 if it is invalid (RFC 9111, 5.1).
                    let first = tokens(value).next();
                    parsed.age_ms = first.map(|first| delta_seconds(first).unwrap_or(0) * 1_000);
                }
                "vary" => {
                    parsed.varies = true;
                    parsed.varies_by_all |= vary::is_by_all(value);
                }
                _ => {}
            }
        }
        if options.ignores_cargo_cult && parsed.directives.drop_cargo_cult() {
            parsed.expires = DateField::Absent;
        }
        let found = options.targets.iter().find_map(|target| targeted(fields, target));
        if let Some(directives) = found {
            parsed.directives = directives;
            parsed.expires = DateField::Absent;
        }
        parsed
    }

    /// Returns the Date, or the time of receipt if there is none (RFC 9110, 6.6.1).
    pub(super) fn date_ms(&self, received_at_ms: i64) -> i64 {
        self.date.moment().unwrap_or(received_at_ms)
    }
}

impl<'a> ResponseHead<'a> {
    /// Parses a block as [`ParsedHead::read`] does.
    pub(super) fn read(status: u16, fields: Fields<'a>, options: &Options, now_ms: i64) -> Self {
        Self { fields, parsed: ParsedHead::read(status, fields, options, now_ms) }
    }

    pub(super) fn etag(&self) -> Option<&'a str> {
        self.fields.first("etag")
    }

    /// Returns the text of Last-Modified, for If-Modified-Since.
    pub(super) fn last_modified_text(&self) -> &'a str {
        self.fields.first("last-modified").unwrap_or_default()
    }

    pub(super) fn content_range(&self) -> Option<&'a str> {
        self.fields.first("content-range")
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RequestHead<'a> {
    pub(super) fields: Fields<'a>,
    pub(super) method: &'a str,
    pub(super) directives: Directives,
    pub(super) is_authorized: bool,
    pub(super) range: Option<&'a str>,
    pub(super) if_range: Option<&'a str>,
    pub(super) if_none_match: bool,
    pub(super) if_modified_since: Option<&'a str>,
    /// Whether it has a condition that only the origin can evaluate.
    pub(super) is_for_origin: bool,
}

impl<'a> RequestHead<'a> {
    #[inline(never)]
    pub(super) fn read(method: &'a str, fields: Fields<'a>) -> Self {
        let mut request = Self { fields, method, ..Self::default() };
        let mut has_cache_control = false;
        let mut is_pragma = false;
        for (name, value) in fields.iter() {
            match name {
                "cache-control" => {
                    has_cache_control = true;
                    request.directives.read(value);
                }
                "pragma" => is_pragma |= value.eq_ignore_ascii_case("no-cache"),
                "authorization" => request.is_authorized = true,
                // If the field is repeated, the last line counts.
                "range" => request.range = Some(value),
                "if-range" => request.if_range = Some(value),
                "if-none-match" => request.if_none_match = true,
                "if-modified-since" => request.if_modified_since = Some(value),
                "if-match" | "if-unmodified-since" => request.is_for_origin = true,
                _ => {}
            }
        }
        // Pragma is from HTTP/1.0, and Cache-Control takes precedence (RFC 9111, 5.4).
        if is_pragma && !has_cache_control {
            request.directives.set(flag::NO_CACHE, true);
        }
        request
    }

    pub(super) fn is_get(&self) -> bool {
        self.method == "GET"
    }

    pub(super) fn is_get_or_head(&self) -> bool {
        self.is_get() || self.method == "HEAD"
    }
}
