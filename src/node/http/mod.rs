//! HTTP routes.
//!
//! | request | response |
//! |---|---|
//! | `GET /healthz` | 200; 503 while draining or without its engine; needs no token |
//! | `GET /metrics` | metrics for Prometheus |
//! | `GET`, `HEAD`, `PUT`, `DELETE /v1/kv/KEY` | one entry ([`kv`]) |
//! | `POST /`, `/pipeline`, `/multi-exec` | Upstash commands ([`upstash`]) |
//! | `POST /v1/frames` | RESP3 frames ([`frames`]); `GET` with an upgrade opens a WebSocket |
//! | `POST /v1/tickets` | a ticket for one WebSocket within 30 seconds |
//!
//! Browsers send the page's origin: unlisted ones get 403. So do requests through a proxy, if the
//! server has no tokens. Wrong tokens get 401, and after too many of them 429. When there are too
//! many sessions, requests get 503.

// An error is the response itself. There is one per request, so boxing it saves nothing.
#![allow(clippy::result_large_err)]

mod frames;
mod kv;
mod metrics;
mod reply;
mod request;
mod upgrade;
mod upstash;

use std::net::IpAddr;
use std::pin::pin;
use std::rc::Rc;

use futures::future::{Either, select};
use hyper::header::{ACCESS_CONTROL_ALLOW_ORIGIN, CONNECTION, ORIGIN, UPGRADE, VARY};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::node::net::tcp;
use crate::node::shards::worker::Worker;
use reply::{
    HandlerResult, HttpResponse, error_response, method_not_allowed, set_header, text_response,
    unavailable,
};
use request::RequestContext;
pub(crate) use request::Routes;
#[cfg(all(any(test, fuzzing), feature = "node"))]
pub use upstash::fuzz as fuzz_upstash;

/// Serves a connection until it ends.
pub(crate) async fn serve<S>(worker: Rc<Worker>, stream: S, from: IpAddr, routes: Routes)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let of = Rc::clone(&worker);
    let service = service_fn(move |request| {
        let context = RequestContext { worker: Rc::clone(&of), from, routes, request };
        async move { Ok::<_, !>(context.answer().await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(tcp::HANDSHAKE)
        .max_buf_size(HEADER_BYTES_MAX)
        .max_headers(HEADERS_MAX)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = pin!(connection);
    // I/O errors end the connection; there is nobody to report them to.
    if let Either::Right(_) = select(connection.as_mut(), pin!(worker.drained())).await {
        connection.as_mut().graceful_shutdown();
        let _ = connection.await;
    }
}

impl RequestContext {
    /// Handles a request and adds the headers that browsers need.
    async fn answer(self) -> HttpResponse {
        let origin = self.request.headers().get(ORIGIN).cloned();
        let path = self.request.uri().path().to_owned();
        if path == "/healthz" {
            return self.health();
        }
        let is_allowed = self.is_allowed();
        let mut reply = if is_allowed {
            self.route(&path).await.unwrap_or_else(|refusal| refusal)
        } else {
            error_response(StatusCode::FORBIDDEN)
        };
        // Set even without an origin, or a cache could serve this response to cross-origin pages.
        set_header(&mut reply, VARY, "origin");
        if let Some(origin) = origin.filter(|_| is_allowed) {
            reply.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            let exposed = "etag, retry-after, tidecache-flags";
            set_header(&mut reply, "access-control-expose-headers", exposed);
        }
        if may_have_unread_body(reply.status()) {
            set_header(&mut reply, CONNECTION, "close");
        }
        reply
    }

    /// Returns the response; `Err` if the request was refused.
    async fn route(self, path: &str) -> HandlerResult {
        let method = self.request.method();
        if *method == Method::OPTIONS {
            return Ok(reply::preflight());
        }
        self.check_proxy()?;
        let Routes { has_frames, has_api } = self.routes;
        let upgrade = self.request.headers().get(UPGRADE);
        let is_socket = upgrade.is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"));
        if is_socket && *method == Method::GET {
            return if has_frames { upgrade::answer(self) } else { upgrade::refuse(self) };
        }
        match path {
            "/v1/frames" if has_frames => frames::answer(self).await,
            "/v1/tickets" if has_frames => {
                // Issues a ticket with the rights of the request's token.
                let trust = self.trust()?;
                if *method != Method::POST {
                    return Err(method_not_allowed("POST"));
                }
                let ticket = self.worker.shared.issue_ticket(trust).ok_or_else(unavailable)?;
                let text = format!("{{\"ticket\":\"{ticket}\",\"expiresInMs\":30000}}");
                Ok(text_response(StatusCode::OK, "application/json", text))
            }
            "/metrics" if has_api => {
                self.trust()?;
                if *method != Method::GET {
                    return Err(method_not_allowed("GET"));
                }
                let text = metrics::text(&self.worker).await;
                Ok(text_response(StatusCode::OK, "text/plain; version=0.0.4", text))
            }
            "/" | "/pipeline" | "/multi-exec" if has_api => upstash::answer(self, path).await,
            _ => match path.strip_prefix("/v1/kv/").filter(|_| has_api) {
                Some(key) => kv::answer(self, key).await,
                None => Err(error_response(StatusCode::NOT_FOUND)),
            },
        }
    }

    fn health(&self) -> HttpResponse {
        let method = self.request.method();
        if method != Method::GET && method != Method::HEAD {
            return method_not_allowed("GET, HEAD");
        }
        // Without its engine a gateway cannot serve any request.
        if self.worker.is_draining()
            || self.worker.engine.as_ref().is_some_and(|it| !it.is_up.get())
        {
            return unavailable();
        }
        text_response(StatusCode::OK, "application/json", "{\"status\":\"ok\"}")
    }
}

/// Whether a request with this response was refused, perhaps before its body was read.
fn may_have_unread_body(status: StatusCode) -> bool {
    let others =
        [StatusCode::NOT_FOUND, StatusCode::PRECONDITION_FAILED, StatusCode::UPGRADE_REQUIRED];
    status.is_client_error() && !others.contains(&status)
}

const HEADER_BYTES_MAX: usize = 16 << 10;
const HEADERS_MAX: usize = 64;

#[cfg(test)]
mod tests;
