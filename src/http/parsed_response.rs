//! A stored response that is parsed once, for repeated decisions.

use alloc::string::String;

use super::age::Times;
use super::fields::Fields;
use super::options::Options;
use super::plan::{Plan, StoredResponse, plan_parsed};
use super::response::ParsedHead;

/// A stored response with its parsed head.
#[derive(Debug, Clone)]
pub struct ParsedResponse {
    method: String,
    request: String,
    status: u16,
    headers: String,
    times: Times,
    parsed: Option<ParsedHead>,
}

impl ParsedResponse {
    /// Copies and parses `stored`. Use the same `options` in [`ParsedResponse::plan`].
    pub fn new(stored: StoredResponse<'_>, options: &Options) -> Self {
        let fields = Fields::new(stored.headers);
        let received_at_ms = stored.times.received_at_ms;
        let parsed = ParsedHead::read_short(stored.status, fields, options, received_at_ms);
        Self {
            method: String::from(stored.method),
            request: String::from(stored.request),
            status: stored.status,
            headers: String::from(stored.headers),
            times: stored.times,
            parsed,
        }
    }

    /// Returns the stored response.
    pub fn stored(&self) -> StoredResponse<'_> {
        StoredResponse {
            method: &self.method,
            request: &self.request,
            status: self.status,
            headers: &self.headers,
            times: self.times,
        }
    }

    /// Returns the same as [`plan`](super::plan::plan), faster.
    pub fn plan(&self, request: (&str, &str), options: &Options, now_ms: i64) -> Plan {
        plan_parsed(request, self.stored(), self.parsed, options, now_ms)
    }
}
