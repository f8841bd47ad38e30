//! Origins and tokens in HTTP headers.

use hyper::HeaderMap;
use hyper::header::{AUTHORIZATION, ORIGIN, SEC_WEBSOCKET_PROTOCOL};

use crate::cluster::engine::decode_base64;
use crate::node::config::Config;

/// The only subprotocol of `WebSockets`.
pub(crate) const PROTOCOL: &str = "tidecache.resp3.v1";

/// Whether a request has no origin, or an allowed one.
pub(crate) fn is_allowed(config: &Config, headers: &HeaderMap) -> bool {
    headers.get(ORIGIN).is_none_or(|origin| {
        config.origins.iter().any(|allowed| allowed.as_bytes() == origin.as_bytes())
    })
}

/// Returns the token of an `Authorization` header.
pub(crate) fn bearer(headers: &HeaderMap) -> Option<&[u8]> {
    let text = headers.get(AUTHORIZATION)?.as_bytes();
    let (scheme, rest) = text.split_at_checked(BEARER.len())?;
    let token = rest.trim_ascii();
    let is_right = scheme.eq_ignore_ascii_case(BEARER)
        && !token.is_empty()
        && token.iter().all(u8::is_ascii_graphic);
    is_right.then_some(token)
}

/// Returns the subprotocols that a request for a WebSocket offers.
pub(crate) fn offered(headers: &HeaderMap) -> Vec<&str> {
    let values = headers.get_all(SEC_WEBSOCKET_PROTOCOL).into_iter();
    let texts = values.filter_map(|value| value.to_str().ok());
    texts.flat_map(|text| text.split(',').map(str::trim)).collect()
}

/// Returns the token among the subprotocols. A token that is not base64url becomes empty, which is
/// a wrong token.
pub(crate) fn offered_token(offered: &[&str]) -> Option<Vec<u8>> {
    let text = offered.iter().find_map(|text| text.strip_prefix("bearer."))?;
    Some(decode_base64(text).unwrap_or_default())
}

const BEARER: &[u8] = b"Bearer ";
