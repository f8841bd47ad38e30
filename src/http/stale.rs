//! Whether a stale response may be served (RFC 9111, 4.2.4; RFC 5861).

use super::directive::{DurationDirective, flag};
use super::options::Options;
use super::request::RequestHead;
use super::response::ResponseHead;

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
