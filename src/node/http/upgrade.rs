//! HTTP requests that open `WebSockets`.

use hyper::StatusCode;
use hyper::header::{SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio::task::spawn_local;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;

use super::reply::{HandlerResult, HttpResponse, error_response, full, refusal, set_header};
use super::request::RequestContext;
use crate::node::net::{misdirected, websocket};

/// The version of the WebSocket protocol.
const VERSION: &str = "13";
/// The only subprotocol.
const PROTOCOL: &str = "tidecache.resp3.v1";

/// Accepts a request for a WebSocket, and serves the connection afterwards.
pub(crate) fn answer(mut context: RequestContext) -> HandlerResult {
    if context.request.headers().get(SEC_WEBSOCKET_VERSION).is_some_and(|it| it != VERSION) {
        // RFC 6455, 4.4.
        let why = format!("a WebSocket must have the version {VERSION}");
        let mut reply = refusal(StatusCode::UPGRADE_REQUIRED, &why);
        set_header(&mut reply, SEC_WEBSOCKET_VERSION, VERSION);
        return Err(reply);
    }
    if !context.subprotocols().any(|offered| offered == PROTOCOL) {
        let why = format!("a WebSocket must offer the subprotocol {PROTOCOL}");
        return Err(refusal(StatusCode::BAD_REQUEST, &why));
    }
    // Browsers do not tell pages why a WebSocket was refused. So it is accepted, and the first
    // reply reports a wrong token.
    let trust = context.socket_trust()?;
    let (reply, upgrade) = handshake(&mut context)?;
    let RequestContext { worker, from, .. } = context;
    let socket = worker.shared.admit_upgrade();
    spawn_local(async move {
        websocket::serve(worker, from, upgrade, trust).await;
        drop(socket);
    });
    Ok(reply)
}

/// Refuses a WebSocket on a listener that does not offer them. Browsers hide the status of a
/// refusal, so the upgrade succeeds and the client gets the reason as its only message.
pub(crate) fn refuse(mut context: RequestContext) -> HandlerResult {
    let (reply, upgrade) = handshake(&mut context)?;
    spawn_local(async move {
        if let Ok(stream) = upgrade.await {
            // If the client has gone, nobody needs the reason.
            let _ = TokioIo::new(stream).write_all(&misdirected::frames(NO_SOCKETS)).await;
        }
    });
    Ok(reply)
}

const NO_SOCKETS: &str = "-ERR this is the address of the setting http, without WebSockets; use \
    that of the setting ws\r\n";

/// Returns the response that accepts the upgrade, and the connection once that is sent.
fn handshake(context: &mut RequestContext) -> Result<(HttpResponse, OnUpgrade), HttpResponse> {
    let reply = create_response_with_body(&context.request, || full(Vec::new()));
    let mut reply = reply.map_err(|_| error_response(StatusCode::BAD_REQUEST))?;
    // Never returns the token, which is also among the offered subprotocols.
    set_header(&mut reply, SEC_WEBSOCKET_PROTOCOL, PROTOCOL);
    Ok((reply, hyper::upgrade::on(&mut context.request)))
}
