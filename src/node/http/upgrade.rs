//! HTTP requests that open `WebSockets`.

use std::net::IpAddr;
use std::rc::Rc;

use hyper::body::Incoming;
use hyper::header::{SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_local;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;

use super::reply::{self, HttpResponse, error_response, full};
use super::request::{self, RequestContext, check_token};
use crate::cluster::session::Trust;
use crate::node::access::TICKET;
use crate::node::net::{misdirected, websocket};
use crate::node::shards::worker::Worker;

/// The version of the WebSocket protocol.
const VERSION: &str = "13";

/// Handles a request for a WebSocket.
pub(crate) fn answer(context: RequestContext) -> HttpResponse {
    let RequestContext { worker, from, request, .. } = context;
    if request.headers().get(SEC_WEBSOCKET_VERSION).is_some_and(|version| version != VERSION) {
        // RFC 6455, 4.4.
        let mut reply = reply::upgrade_required();
        *reply.body_mut() = full(format!("a WebSocket must have the version {VERSION}\n"));
        reply::set_header(&mut reply, SEC_WEBSOCKET_VERSION, VERSION);
        return reply;
    }
    let offered = request::offered(request.headers());
    if !offered.contains(&request::PROTOCOL) {
        let why = format!("a WebSocket must offer the subprotocol {}", request::PROTOCOL);
        return reply::refusal(StatusCode::BAD_REQUEST, &why);
    }
    if worker.shared.logins_left(from.ip()) == 0 {
        return reply::too_many_requests();
    }
    let header = request::bearer(request.headers()).map(<[u8]>::to_vec);
    let trust = match header.or_else(|| request::offered_token(&offered)) {
        // The client may log in with its first command.
        None => Trust::Stranger,
        Some(token) if token.starts_with(TICKET.as_bytes()) => {
            let trust = worker.shared.take_ticket(&token);
            trust.unwrap_or_else(|| check_token(&worker, from, &token))
        }
        Some(token) => check_token(&worker, from, &token),
    };
    // Browsers do not tell pages why a WebSocket was refused. So it is accepted, and the first
    // reply reports a wrong token.
    accept(worker, from.ip(), request, trust)
}

/// Refuses a WebSocket at a listener that has none. Browsers hide the status of a refusal, so the
/// client gets the reason as its only message.
pub(crate) fn refuse(mut request: Request<Incoming>) -> HttpResponse {
    let Ok(mut reply) = create_response_with_body(&request, || full(Vec::new())) else {
        return error_response(StatusCode::BAD_REQUEST);
    };
    reply::set_header(&mut reply, SEC_WEBSOCKET_PROTOCOL, request::PROTOCOL);
    let upgrade = hyper::upgrade::on(&mut request);
    spawn_local(async move {
        if let Ok(stream) = upgrade.await {
            let frames = misdirected::frames(NO_SOCKETS);
            // If the client has gone, nobody needs the reason.
            let _ = TokioIo::new(stream).write_all(&frames).await;
        }
    });
    reply
}

const NO_SOCKETS: &str = "-ERR this is the address of the setting http, without WebSockets; use \
    that of the setting ws\r\n";

/// Returns the response that accepts the upgrade, and serves the connection afterwards.
fn accept(
    worker: Rc<Worker>,
    from: IpAddr,
    mut request: Request<Incoming>,
    trust: Trust,
) -> HttpResponse {
    let Ok(mut reply) = create_response_with_body(&request, || full(Vec::new())) else {
        return error_response(StatusCode::BAD_REQUEST);
    };
    // Never returns the token, which is also among the offered subprotocols.
    reply::set_header(&mut reply, SEC_WEBSOCKET_PROTOCOL, request::PROTOCOL);
    let socket = worker.shared.admit_upgrade();
    let upgrade = hyper::upgrade::on(&mut request);
    spawn_local(async move {
        websocket::serve(worker, from, upgrade, trust).await;
        drop(socket);
    });
    reply
}
