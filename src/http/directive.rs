//! Cache-Control (RFC 9111, 5.2), with stale-while-revalidate and stale-if-error (RFC 5861) and
//! immutable (RFC 8246).
//!
//! Requests and responses share one set of directives; the rules read only those that apply to the
//! message. Several lines form one list. If a duration is repeated, the shorter one counts, and an
//! invalid number counts as 0, so unclear directives lead to revalidation (4.2.1).

use super::fields::{Fields, TokenList, argument, members, trim};
use super::structured::{BareItem, dictionary};

/// Directives without an argument, as bits.
pub(super) mod flag {
    pub(crate) const NO_STORE: u32 = 1;
    pub(crate) const NO_CACHE: u32 = 1 << 1;
    pub(crate) const PRIVATE: u32 = 1 << 2;
    pub(crate) const PUBLIC: u32 = 1 << 3;
    pub(crate) const MUST_REVALIDATE: u32 = 1 << 4;
    pub(crate) const PROXY_REVALIDATE: u32 = 1 << 5;
    pub(crate) const MUST_UNDERSTAND: u32 = 1 << 6;
    pub(crate) const ONLY_IF_CACHED: u32 = 1 << 7;
    pub(crate) const IMMUTABLE: u32 = 1 << 8;
    pub(crate) const PRE_CHECK: u32 = 1 << 9;
    pub(crate) const POST_CHECK: u32 = 1 << 10;
    /// `no-cache` or `private` lists fields, which are not stored with the response.
    pub(crate) const NAMES_FIELDS: u32 = 1 << 11;
}

/// Directives with a duration; the number is the index in `Directives::spans`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DurationDirective {
    MaxAge,
    SMaxAge,
    MinFresh,
    MaxStale,
    StaleWhileRevalidate,
    StaleIfError,
}

const SPANS: usize = 6;

#[derive(Debug, Clone, Copy)]
pub(super) struct Directives {
    flags: u32,
    /// In seconds, [`NONE`] if absent.
    spans: [i64; SPANS],
}

const NONE: i64 = -1;

impl Default for Directives {
    fn default() -> Self {
        Self { flags: 0, spans: [NONE; SPANS] }
    }
}

impl Directives {
    pub(super) const fn has(&self, flags: u32) -> bool {
        self.flags & flags != 0
    }

    pub(super) const fn set(&mut self, flags: u32, is_set: bool) {
        if is_set {
            self.flags |= flags;
        } else {
            self.flags &= !flags;
        }
    }

    pub(super) fn span_ms(&self, span: DurationDirective) -> Option<i64> {
        let seconds = self.spans[span as usize];
        (seconds != NONE).then_some(seconds * 1_000)
    }

    /// Sets a duration and replaces an earlier one.
    pub(super) fn set_span(&mut self, span: DurationDirective, seconds: i64) {
        self.spans[span as usize] = seconds;
    }

    #[inline(never)]
    pub(super) fn read(&mut self, line: &str) {
        for member in members(line) {
            let (name, argument) = argument(member);
            let (name, is_valid) = match name.as_bytes() {
                // White space before `=` is invalid, but the directive still counts.
                [.., b' ' | b'\t'] => (trim(name), false),
                _ => (name, true),
            };
            match meaning(name) {
                Some(DirectiveKind::Flag(flags)) => self.raise(flags, argument),
                Some(DirectiveKind::Span(span)) => self.lower(span, argument.filter(|_| is_valid)),
                None => {}
            }
        }
    }

    /// Ignores the restrictions of a response that has both `pre-check` and `post-check`: sites
    /// copy that line without the intent to forbid caching.
    pub(super) fn drop_cargo_cult(&mut self) -> bool {
        let is_cult = self.has(flag::PRE_CHECK) && self.has(flag::POST_CHECK);
        if is_cult {
            self.set(flag::NO_CACHE | flag::NO_STORE | flag::MUST_REVALIDATE, false);
        }
        is_cult
    }

    fn raise(&mut self, flags: u32, argument: Option<&str>) {
        let may_name = flags & (flag::NO_CACHE | flag::PRIVATE) != 0;
        // With an empty list of fields, the directive applies to the whole response, which is
        // safer.
        let names = argument.is_some_and(|list| !trim(list).is_empty());
        self.set(if may_name && names { flag::NAMES_FIELDS } else { flags }, true);
    }

    fn lower(&mut self, span: DurationDirective, argument: Option<&str>) {
        let held = &mut self.spans[span as usize];
        let seconds = match argument {
            Some(text) => delta_seconds(text).unwrap_or(0),
            // `max-stale` without an argument accepts any staleness (5.2.1.2).
            None if span == DurationDirective::MaxStale => DELTA_MAX,
            None => 0,
        };
        // For `min-fresh` the longer duration is the safer one.
        let is_safer =
            if span == DurationDirective::MinFresh { seconds > *held } else { seconds < *held };
        if *held == NONE || is_safer {
            *held = seconds;
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum DirectiveKind {
    Flag(u32),
    Span(DurationDirective),
}

const NAMES: [(&str, DirectiveKind); 17] = [
    ("max-age", DirectiveKind::Span(DurationDirective::MaxAge)),
    ("s-maxage", DirectiveKind::Span(DurationDirective::SMaxAge)),
    ("min-fresh", DirectiveKind::Span(DurationDirective::MinFresh)),
    ("max-stale", DirectiveKind::Span(DurationDirective::MaxStale)),
    ("stale-while-revalidate", DirectiveKind::Span(DurationDirective::StaleWhileRevalidate)),
    ("stale-if-error", DirectiveKind::Span(DurationDirective::StaleIfError)),
    ("no-store", DirectiveKind::Flag(flag::NO_STORE)),
    ("no-cache", DirectiveKind::Flag(flag::NO_CACHE)),
    ("private", DirectiveKind::Flag(flag::PRIVATE)),
    ("public", DirectiveKind::Flag(flag::PUBLIC)),
    ("must-revalidate", DirectiveKind::Flag(flag::MUST_REVALIDATE)),
    ("proxy-revalidate", DirectiveKind::Flag(flag::PROXY_REVALIDATE)),
    ("must-understand", DirectiveKind::Flag(flag::MUST_UNDERSTAND)),
    ("only-if-cached", DirectiveKind::Flag(flag::ONLY_IF_CACHED)),
    ("immutable", DirectiveKind::Flag(flag::IMMUTABLE)),
    ("pre-check", DirectiveKind::Flag(flag::PRE_CHECK)),
    ("post-check", DirectiveKind::Flag(flag::POST_CHECK)),
];

/// Returns the meaning of `name`, in upper or lower case; `None` if it is unknown.
pub(super) fn meaning(name: &str) -> Option<DirectiveKind> {
    NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|&(_, meaning)| meaning)
}

/// Returns the directives of the field `name`, unless it is absent, invalid or empty.
///
/// Their values are dictionaries of structured fields. The first field of `Options::targets` that
/// is present, valid and not empty replaces Cache-Control and Expires (2.2). Invalid ones are
/// ignored (2.1).
pub(super) fn targeted(fields: Fields<'_>, name: &str) -> Option<Directives> {
    let mut directives = Directives::default();
    let mut is_empty = true;
    for line in fields.values(name) {
        dictionary(line, |key, value| {
            is_empty = false;
            apply(&mut directives, key, value);
        })?;
    }
    (!is_empty).then_some(directives)
}

/// Sets a directive; the last of several members counts (RFC 8941, 4.2.2). A value of the wrong
/// type makes a duration 0 and a restriction apply, so that errors never make a response fresher.
fn apply(directives: &mut Directives, key: &str, value: BareItem<'_>) {
    match meaning(key) {
        Some(DirectiveKind::Span(span)) => {
            let seconds = match value {
                BareItem::Integer(seconds) => seconds.clamp(0, DELTA_MAX),
                _ => 0,
            };
            directives.set_span(span, seconds);
        }
        Some(DirectiveKind::Flag(flags)) => {
            directives.set(flags, false);
            match value {
                BareItem::Boolean(is_set) => directives.set(flags, is_set),
                BareItem::String(names) if flags & (flag::NO_CACHE | flag::PRIVATE) != 0 => {
                    let is_named = !trim(names).is_empty();
                    directives.set(if is_named { flag::NAMES_FIELDS } else { flags }, true);
                }
                // An invalid value never permits anything, as in `public=1`.
                _ => directives.set(flags, flags != flag::PUBLIC),
            }
        }
        None => {}
    }
}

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
