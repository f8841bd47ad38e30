//! The age of a response (RFC 9111, 4.2.3).

use super::response::ResponseHead;

/// When a request was sent and its response received, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Times {
    /// When the request was sent.
    pub requested_at_ms: i64,
    /// When the head of the response was received.
    pub received_at_ms: i64,
}

/// Returns the current age in milliseconds. If the clock was set back, the age is at least that at
/// the time of receipt.
pub(super) fn current_age_ms(response: &ResponseHead<'_>, times: Times, now_ms: i64) -> i64 {
    let Times { requested_at_ms, received_at_ms } = times;
    let since = |later: i64, earlier: i64| later.saturating_sub(earlier).max(0);
    let apparent = since(received_at_ms, response.date_ms(received_at_ms));
    let delay = since(received_at_ms, requested_at_ms);
    let corrected = response.age_ms.unwrap_or(0).saturating_add(delay);
    apparent.max(corrected).saturating_add(since(now_ms, received_at_ms))
}
