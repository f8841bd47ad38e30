//! A request with its connection: token and body.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::body::{Body, Incoming};
use hyper::header::{AUTHORIZATION, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use hyper::{HeaderMap, Request, StatusCode};
use tokio::time::timeout;

use super::reply;
use super::reply::{HttpResponse, error_response};
use crate::cluster::engine::{decode_base64, wall_ms};
use crate::cluster::session::Trust;
use crate::node::config::Config;
use crate::node::shards::worker::Worker;

/// The routes that a listener offers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Routes {
    /// `WebSockets` and RESP3 frames.
    pub(crate) has_frames: bool,
    /// The REST interfaces and metrics.
    pub(crate) has_api: bool,
}

/// A request and its connection.
pub(crate) struct RequestContext {
    pub(crate) worker: Rc<Worker>,
    pub(crate) from: SocketAddr,
    pub(crate) routes: Routes,
    pub(crate) request: Request<Incoming>,
}

impl RequestContext {
    /// Returns the rights of the request's token. Fails if it is missing or wrong, or if too many
    /// logins from this address have failed.
    pub(crate) fn trust(&self) -> Result<Trust, HttpResponse> {
        let Self { worker, from, request, .. } = self;
        if worker.shared.logins_left(from.ip()) == 0 {
            return Err(reply::too_many_requests());
        }
        let trust = check_token(worker, *from, bearer(request.headers()).unwrap_or_default());
        if trust.is_admitted() { Ok(trust) } else { Err(reply::unauthorized()) }
    }

    /// Reads the body. Fails if it is longer than `max` bytes or arrives too slowly.
    pub(crate) async fn body(
        request: Request<Incoming>,
        max: usize,
    ) -> Result<Bytes, HttpResponse> {
        // The length that the headers announce.
        if request.body().size_hint().lower() > max as u64 {
            return Err(error_response(StatusCode::PAYLOAD_TOO_LARGE));
        }
        let body = Limited::new(request.into_body(), max).collect();
        match timeout(BODY, body).await {
            Ok(Ok(body)) => Ok(body.to_bytes()),
            Ok(Err(error)) if error.is::<http_body_util::LengthLimitError>() => {
                Err(error_response(StatusCode::PAYLOAD_TOO_LARGE))
            }
            Ok(Err(_)) => Err(error_response(StatusCode::BAD_REQUEST)),
            Err(_) => Err(error_response(StatusCode::REQUEST_TIMEOUT)),
        }
    }
}

/// Returns the rights of a token, and counts a failed login.
pub(crate) fn check_token(worker: &Worker, from: SocketAddr, token: &[u8]) -> Trust {
    let trust = worker.with(|host| host.trust(wall_ms(), token));
    if trust == Trust::Refused && !token.is_empty() {
        worker.add_failed_login(from.ip(), token);
    }
    trust
}

/// The time for a request's body to arrive.
const BODY: Duration = Duration::from_secs(15);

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
