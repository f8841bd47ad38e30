//! The HTTP form of entries, for nodes and gateways.

use std::num::NonZeroU64;

use hyper::header::{
    CACHE_CONTROL, CONTENT_TYPE, ETAG, HeaderMap, HeaderName, HeaderValue, IF_NONE_MATCH,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Response, StatusCode};

use super::reply::{
    self, HandlerResult, HttpResponse, empty_response, error_response, full, refusal, set_header,
    unavailable,
};

/// A value with its metadata.
pub(crate) struct Found {
    pub(crate) tag: HeaderValue,
    /// The codec of the value; 1 is text.
    pub(crate) flags: u32,
    pub(crate) ttl_seconds: u64,
    pub(crate) value: Vec<u8>,
}

impl Found {
    /// Returns the response to a `GET` or `HEAD` with these headers. For `HEAD`, hyper sends only
    /// the length of the body.
    pub(crate) fn response(self, headers: &HeaderMap) -> HttpResponse {
        let mut reply = if matches_tag(headers, &IF_NONE_MATCH, &self.tag) {
            empty_response(StatusCode::NOT_MODIFIED)
        } else {
            Response::new(full(self.value))
        };
        let kind = if self.flags == 1 { "text/plain; charset=utf-8" } else { BYTES };
        set_header(&mut reply, CONTENT_TYPE, kind);
        set_header(&mut reply, X_CONTENT_TYPE_OPTIONS, "nosniff");
        let headers = reply.headers_mut();
        headers.insert(ETAG, self.tag);
        headers.insert(FLAGS, HeaderValue::from(self.flags));
        // Caches must revalidate before each use, since the entry may change any time.
        if let Ok(text) = HeaderValue::try_from(format!("no-cache, max-age={}", self.ttl_seconds)) {
            headers.insert(CACHE_CONTROL, text);
        }
        reply
    }
}

/// Returns the response to a `DELETE` for the reply to `DEL`.
pub(crate) fn deleted(reply: &[u8]) -> HandlerResult {
    check_reply(reply)?;
    let is_missing = reply == b":0\r\n";
    Ok(if is_missing {
        error_response(StatusCode::NOT_FOUND)
    } else {
        empty_response(StatusCode::NO_CONTENT)
    })
}

/// Returns the response to a `PUT` that has stored this version.
pub(crate) fn stored(tag: Option<HeaderValue>) -> HttpResponse {
    let mut reply = empty_response(StatusCode::NO_CONTENT);
    reply.headers_mut().extend(tag.map(|tag| (ETAG, tag)));
    reply
}

/// Returns the `ETag` of a version.
pub(crate) fn tag(version: [u8; 16]) -> HeaderValue {
    let text = format!("\"{:032x}\"", u128::from_be_bytes(version));
    HeaderValue::try_from(text).unwrap_or_else(|_| HeaderValue::from_static("\"\""))
}

/// Whether a header contains this tag or `*`.
pub(crate) fn matches_tag(headers: &HeaderMap, header: &HeaderName, tag: &HeaderValue) -> bool {
    let values = headers.get_all(header).into_iter();
    let mut tags = values.flat_map(|value| value.as_bytes().split(|&byte| byte == b','));
    tags.any(|text| {
        let text = text.trim_ascii();
        let text = text.strip_prefix(b"W/").unwrap_or(text);
        text == b"*" || text == tag.as_bytes()
    })
}

/// Returns the HTTP response for a RESP error.
pub(crate) fn check_reply(answer: &[u8]) -> Result<(), HttpResponse> {
    match answer.strip_prefix(b"-") {
        Some(reason) => Err(reply_error(reason)),
        None => Ok(()),
    }
}

/// Returns the HTTP response for the text of a RESP error, which it repeats.
pub(crate) fn reply_error(reason: &[u8]) -> HttpResponse {
    let mut reply = match reason.split(|&byte| byte == b' ').next().unwrap_or_default() {
        b"NOPERM" => error_response(StatusCode::FORBIDDEN),
        b"NOAUTH" | b"WRONGPASS" => reply::unauthorized(),
        b"TRYAGAIN" | b"BUSY" | b"ENGINE" => unavailable(),
        _ => error_response(StatusCode::BAD_REQUEST),
    };
    *reply.body_mut() = full([reason.trim_ascii_end(), b"\n"].concat());
    reply
}

/// Returns the seconds of `Cache-Control: max-age`; 400 if they are no number above 0.
pub(crate) fn max_age(headers: &HeaderMap) -> Result<Option<NonZeroU64>, HttpResponse> {
    let Some(text) = headers.get(CACHE_CONTROL) else { return Ok(None) };
    let invalid = || {
        refusal(StatusCode::BAD_REQUEST, "max-age must be a whole number of seconds, at least 1")
    };
    let text = text.to_str().map_err(|_| invalid())?.to_ascii_lowercase();
    let seconds = text.split(',').find_map(|part| part.trim().strip_prefix("max-age="));
    seconds.map(|digits| digits.parse().map_err(|_| invalid())).transpose()
}

/// The methods of `/v1/kv/KEY`.
pub(crate) const METHODS: &str = "GET, HEAD, PUT, DELETE";

const BYTES: &str = "application/octet-stream";

/// The codec of a value for clients of a cluster; 0 is bytes.
const FLAGS: HeaderName = HeaderName::from_static("tidecache-flags");
