//! A request with its connection: origin, token, body and session.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::header::{AUTHORIZATION, ORIGIN, SEC_WEBSOCKET_PROTOCOL};
use hyper::{Request, StatusCode};
use tokio::time::timeout;

use super::reply::{HttpResponse, error_response, refusal, unavailable};
use crate::cluster::engine::{decode_base64, wall_ms};
use crate::cluster::session::Trust;
use crate::cluster::wire::Protocol;
use crate::node::access::TICKET;
use crate::node::net::session::ClientSession;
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
    pub(crate) from: IpAddr,
    pub(crate) routes: Routes,
    pub(crate) request: Request<Incoming>,
}

impl RequestContext {
    /// Whether the request has no origin, or an allowed one.
    pub(crate) fn is_allowed(&self) -> bool {
        let origins = &self.worker.config().origins;
        self.request
            .headers()
            .get(ORIGIN)
            .is_none_or(|origin| origins.iter().any(|it| it == origin))
    }

    /// Fails if a proxy has forwarded the request to a server without tokens. Such a server is only
    /// for this machine, and anybody may reach the proxy.
    pub(crate) fn check_proxy(&self) -> Result<(), HttpResponse> {
        let has_header = |name: &&str| self.request.headers().contains_key(*name);
        if self.worker.config().tokens.is_empty() && PROXY_HEADERS.iter().any(has_header) {
            return Err(refusal(StatusCode::FORBIDDEN, NEEDS_TOKEN));
        }
        Ok(())
    }

    /// Returns the rights of the request's token. Fails if it is missing or wrong, or if too many
    /// logins from this address have failed.
    pub(crate) fn trust(&self) -> Result<Trust, HttpResponse> {
        self.check_logins()?;
        let trust = self.trust_of(self.bearer().unwrap_or_default());
        if trust.is_admitted() { Ok(trust) } else { Err(error_response(StatusCode::UNAUTHORIZED)) }
    }

    /// Returns the rights of a WebSocket request. Its token or ticket may also be sent as a
    /// subprotocol, in base64url. If that cannot be decoded, it counts as a wrong token.
    pub(crate) fn socket_trust(&self) -> Result<Trust, HttpResponse> {
        self.check_logins()?;
        let offered = self.subprotocols().find_map(|text| text.strip_prefix("bearer."));
        let offered = offered.map(|text| decode_base64(text).unwrap_or_default());
        // Without a token, the client may log in with its first command.
        let Some(token) = self.bearer().or(offered.as_deref()) else { return Ok(Trust::Stranger) };
        let is_ticket = token.starts_with(TICKET.as_bytes());
        let trust = is_ticket.then(|| self.worker.shared.take_ticket(token)).flatten();
        Ok(trust.unwrap_or_else(|| self.trust_of(token)))
    }

    /// Returns the subprotocols that a request for a WebSocket offers.
    pub(crate) fn subprotocols(&self) -> impl Iterator<Item = &str> {
        let values = self.request.headers().get_all(SEC_WEBSOCKET_PROTOCOL).into_iter();
        let texts = values.filter_map(|value| value.to_str().ok());
        texts.flat_map(|text| text.split(',').map(str::trim))
    }

    /// Fails if too many logins from this address have failed.
    fn check_logins(&self) -> Result<(), HttpResponse> {
        let is_locked = self.worker.shared.logins_left(self.from) == 0;
        if is_locked { Err(error_response(StatusCode::TOO_MANY_REQUESTS)) } else { Ok(()) }
    }

    /// Returns the token of the `Authorization` header.
    fn bearer(&self) -> Option<&[u8]> {
        let text = self.request.headers().get(AUTHORIZATION)?.as_bytes();
        let (scheme, rest) = text.split_at_checked(BEARER.len())?;
        let token = rest.trim_ascii();
        let is_right = scheme.eq_ignore_ascii_case(BEARER)
            && !token.is_empty()
            && token.iter().all(u8::is_ascii_graphic);
        is_right.then_some(token)
    }

    /// Returns the rights of a token, and counts a failed login.
    fn trust_of(&self, token: &[u8]) -> Trust {
        let trust = self.worker.with(|host| host.trust(wall_ms(), token));
        if trust == Trust::Refused && !token.is_empty() {
            self.worker.add_failed_login(self.from, token);
        }
        trust
    }

    /// Opens a session for the request; 503 if there are too many.
    pub(crate) fn session(
        &self,
        trust: Trust,
        protocol: Protocol,
    ) -> Result<ClientSession, HttpResponse> {
        ClientSession::open(&self.worker, self.from, trust, protocol).ok_or_else(unavailable)
    }

    /// Reads the body. Fails if it is longer than `max` bytes or arrives too slowly.
    pub(crate) async fn body(&mut self, max: usize) -> Result<Bytes, HttpResponse> {
        let body = self.request.body_mut();
        // The length that the headers announce.
        if body.size_hint().lower() > max as u64 {
            return Err(error_response(StatusCode::PAYLOAD_TOO_LARGE));
        }
        let bytes = timeout(BODY_TIMEOUT, read_to_end(body, max)).await;
        bytes.map_err(|_| error_response(StatusCode::REQUEST_TIMEOUT))?.map_err(error_response)
    }
}

/// Copies each chunk when it arrives. `BodyExt::collect` would keep them all, and a chunk of one
/// byte takes 32 bytes and holds on to the buffer that it was read into.
async fn read_to_end(
    mut body: impl Body<Data = Bytes> + Unpin,
    max: usize,
) -> Result<Bytes, StatusCode> {
    let mut bytes = Vec::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| StatusCode::BAD_REQUEST)?;
        let Some(chunk) = frame.data_ref() else { continue };
        if bytes.len() + chunk.len() > max {
            return Err(StatusCode::PAYLOAD_TOO_LARGE);
        }
        bytes.extend_from_slice(chunk);
    }
    Ok(bytes.into())
}

/// The time for a request's body to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(15);

/// The headers that proxies add, as in `src/ts/cluster/node/http.ts`.
const PROXY_HEADERS: [&str; 5] =
    ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];
const NEEDS_TOKEN: &str = "a proxy has forwarded this request, so the server needs a token; set \
    TIDECACHE_TOKENS or tokens_file";

const BEARER: &[u8] = b"Bearer ";

#[cfg(test)]
mod tests {
    use futures::executor::block_on;
    use futures::stream;
    use http_body_util::StreamBody;
    use hyper::body::Frame;

    use super::*;

    #[test]
    fn read_to_end_keeps_no_chunk_and_refuses_a_byte_too_many() {
        let chunk = Bytes::from(b"ab".to_vec());
        let read = |max| {
            let frames = (0..3).map(|_| {
                assert!(chunk.is_unique(), "the previous chunk is still held");
                Ok::<_, ()>(Frame::data(chunk.clone()))
            });
            block_on(read_to_end(StreamBody::new(stream::iter(frames)), max))
        };
        assert_eq!(read(6), Ok(Bytes::from("ababab")));
        assert_eq!(read(5), Err(StatusCode::PAYLOAD_TOO_LARGE));
    }
}
