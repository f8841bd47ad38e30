//! A request with its connection: token and body.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::Request;
use hyper::StatusCode;
use hyper::body::{Body, Incoming};
use tokio::time::timeout;

use super::auth;
use super::reply::{self, HttpResponse, error_response};
use crate::cluster::engine::wall_ms;
use crate::cluster::session::Trust;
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
        let trust = check_token(worker, *from, auth::bearer(request.headers()).unwrap_or_default());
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
