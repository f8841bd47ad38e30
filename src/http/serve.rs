//! The header fields of a response that is served from the cache (RFC 9111, 4 and 5.1).

use super::age::{Times, current_age_ms};
use super::fields::Fields;
use super::options::Options;
use super::response::ResponseHead;

/// Returns the current age of the response, in milliseconds.
pub fn age_ms(headers: &str, times: Times, now_ms: i64) -> i64 {
    let fields = Fields::new(headers);
    let response = ResponseHead::read(200, fields, &Options::default(), times.received_at_ms);
    current_age_ms(&response, times, now_ms)
}
