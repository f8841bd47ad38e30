//! The lifetime and the age of a response, and the use of a stale one (RFC 9111, 4.2; RFC 5861).

use super::directive::{DurationDirective, flag};
use super::fields::Fields;
use super::message::{DateField, RequestHead, ResponseHead};
use super::options::Options;

/// Returns the lifetime in milliseconds: the explicit one, or else a heuristic one if that is
/// allowed.
pub(super) fn lifetime_ms(
    response: &ResponseHead<'_>,
    options: &Options,
    received_at_ms: i64,
) -> i64 {
    let directives = &response.directives;
    let for_shared = directives.span_ms(DurationDirective::SMaxAge).filter(|_| options.is_shared);
    if let Some(lifetime) = for_shared.or(directives.span_ms(DurationDirective::MaxAge)) {
        return lifetime;
    }
    match response.expires {
        DateField::At(expires) => expires.saturating_sub(response.date_ms(received_at_ms)).max(0),
        // An invalid date, "especially including the value "0"", means already expired (5.3).
        DateField::Invalid => 0,
        DateField::Absent => heuristic_ms(response, options, received_at_ms),
    }
}

/// Returns a fraction of the time since the last modification (4.2.2).
fn heuristic_ms(response: &ResponseHead<'_>, options: &Options, received_at_ms: i64) -> i64 {
    if !is_heuristically_cacheable(response.status) && !response.directives.has(flag::PUBLIC) {
        return 0;
    }
    let unchanged = response
        .last_modified
        .moment()
        .map(|at| response.date_ms(received_at_ms).saturating_sub(at));
    match unchanged {
        Some(unchanged) if unchanged > 0 => (unchanged as f64 * options.heuristic_fraction) as i64,
        // Last-Modified is after Date, or not a valid date: there is no basis for a heuristic.
        Some(_) => 0,
        None if response.last_modified == DateField::Invalid => 0,
        None => options.default_ttl_ms,
    }
}

/// Whether responses with this status may be cached without explicit freshness (RFC 9110, 15.1).
pub(super) const fn is_heuristically_cacheable(status: u16) -> bool {
    matches!(status, 200 | 203 | 204 | 206 | 300 | 301 | 308 | 404 | 405 | 410 | 414 | 501)
}

/// How a stale response may be used.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "four independent answers")]
pub(super) struct Staleness {
    /// must-revalidate, proxy-revalidate or s-maxage forbids its use.
    pub(super) is_forbidden: bool,
    /// The request's max-stale allows its use.
    pub(super) is_wanted: bool,
    pub(super) is_in_revalidate_window: bool,
    pub(super) is_in_error_window: bool,
}

/// Returns how a response may be used that has been stale for `stale_ms`.
pub(super) fn staleness(
    request: &RequestHead<'_>,
    response: &ResponseHead<'_>,
    options: &Options,
    stale_ms: i64,
) -> Staleness {
    let directives = &response.directives;
    let for_shared = options.is_shared
        && (directives.has(flag::PROXY_REVALIDATE)
            || directives.span_ms(DurationDirective::SMaxAge).is_some());
    let is_forbidden = for_shared || directives.has(flag::MUST_REVALIDATE);
    let covers = |window: Option<i64>| window.is_some_and(|window| stale_ms <= window);
    let revalidate = directives
        .span_ms(DurationDirective::StaleWhileRevalidate)
        .or(Some(options.stale_while_revalidate_ms).filter(|&window| window > 0));
    let for_error = match (
        request.directives.span_ms(DurationDirective::StaleIfError),
        directives.span_ms(DurationDirective::StaleIfError),
    ) {
        (Some(asked), Some(given)) => Some(asked.min(given)),
        (asked, given) => {
            asked.or(given).or(Some(options.stale_if_error_ms).filter(|&window| window > 0))
        }
    };
    Staleness {
        is_forbidden,
        is_wanted: !is_forbidden && covers(request.directives.span_ms(DurationDirective::MaxStale)),
        is_in_revalidate_window: !is_forbidden && covers(revalidate),
        is_in_error_window: !is_forbidden && covers(for_error),
    }
}

/// When a request was sent and its response received, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Times {
    /// When the request was sent.
    pub requested_at_ms: i64,
    /// When the head of the response was received.
    pub received_at_ms: i64,
}

/// Returns the current age in milliseconds (4.2.3). Even if the clock was set back, the result is
/// at least the age at the time of receipt.
pub(super) fn current_age_ms(response: &ResponseHead<'_>, times: Times, now_ms: i64) -> i64 {
    let Times { requested_at_ms, received_at_ms } = times;
    let since = |later: i64, earlier: i64| later.saturating_sub(earlier).max(0);
    let apparent = since(received_at_ms, response.date_ms(received_at_ms));
    let delay = since(received_at_ms, requested_at_ms);
    let corrected = response.age_ms.unwrap_or(0).saturating_add(delay);
    apparent.max(corrected).saturating_add(since(now_ms, received_at_ms))
}

/// Returns the current age of the response with this header block, in milliseconds.
pub fn age_ms(headers: &str, times: Times, now_ms: i64) -> i64 {
    let fields = Fields::new(headers);
    let response = ResponseHead::read(200, fields, &Options::default(), times.received_at_ms);
    current_age_ms(&response, times, now_ms)
}
