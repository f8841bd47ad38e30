//! Evaluates the preconditions of a client's request on a stored response (RFC 9110, 13.2.2; RFC
//! 9111, 4.3.2).
//!
//! Requests with If-Match or If-Unmodified-Since never get here: [`plan`](super::plan::plan) sends
//! them to the origin.

use super::date::http_date;
use super::fields::Fields;
use super::options::Options;
use super::request::RequestHead;
use super::response::ResponseHead;
use super::tag::{Tag, next_tag};

/// The answer to a conditional request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Validation {
    /// The stored response, whole.
    Full,
    /// Status 304: the client has the response already.
    NotModified,
}

/// Evaluates the request's conditions on a stored response that may be served.
pub fn validates(
    (method, request): (&str, &str),
    (status, stored): (u16, &str),
    received_at_ms: i64,
) -> Validation {
    let request = RequestHead::read(method, Fields::new(request));
    if !request.is_get_or_head() || status != 200 {
        return Validation::Full;
    }
    let response =
        ResponseHead::read(status, Fields::new(stored), &Options::default(), received_at_ms);
    let is_not_modified = if request.if_none_match {
        let own = response.etag().map(Tag::read);
        request.fields.values("if-none-match").any(|line| matches_tag(line, own))
    } else {
        request.if_modified_since.is_some_and(|text| {
            // Last-Modified, or else Date, or else the time of receipt (4.3.2).
            let modified =
                response.last_modified.moment().unwrap_or(response.date_ms(received_at_ms));
            http_date(text, received_at_ms).is_some_and(|since| modified <= since)
        })
    };
    if is_not_modified { Validation::NotModified } else { Validation::Full }
}

/// Whether a line of If-None-Match matches the tag `own` or is `*`.
fn matches_tag(line: &str, own: Option<Tag<'_>>) -> bool {
    let mut rest = line;
    while let Some(tag) = next_tag(&mut rest) {
        if line == "*" || own.is_some_and(|own| own.is_like(tag)) {
            return true;
        }
    }
    false
}
