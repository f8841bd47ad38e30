//! RESP3 over HTTP, for clients of a cluster without a WebSocket.

use std::mem::take;

use http_body_util::channel::Channel;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE};
use hyper::{Method, Response, StatusCode};
use tokio::task::spawn_local;

use super::reply::{
    HandlerResult, ResponseBody, error_response, full, method_not_allowed, refusal, set_header,
};
use super::request::RequestContext;
use crate::cluster::wire::Protocol;
use crate::cluster::wire::limits::FRAME_BYTES_MAX;

const FRAMES_TYPE: &str = "application/vnd.tidecache.resp3";

/// Executes the commands of a request body. The response is complete if all replies fit one frame.
pub(crate) async fn answer(mut context: RequestContext) -> HandlerResult {
    match *context.request.method() {
        Method::POST => {}
        Method::GET => return Err(error_response(StatusCode::UPGRADE_REQUIRED)),
        _ => return Err(method_not_allowed("POST, GET")),
    }
    let trust = context.trust()?;
    let kind = context.request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let kind = kind.and_then(|kind| kind.split(';').next()).unwrap_or_default().trim();
    if !kind.eq_ignore_ascii_case(FRAMES_TYPE) {
        let why = format!("the content-type must be {FRAMES_TYPE}");
        return Err(refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, &why));
    }
    let body = context.body(FRAME_BYTES_MAX).await?;
    let (mut session, mut out) = (context.session(trust, Protocol::Resp3)?, Vec::new());
    session.receive(&body, &mut out);
    session.settle(&mut out).await;
    let body = if session.is_settled() {
        session.finish(&mut out);
        full(out)
    } else {
        let (mut sender, body) = Channel::new(1);
        spawn_local(async move {
            // Sending fails when the client has closed the connection.
            while sender.send_data(take(&mut out).into()).await.is_ok() && !session.is_settled() {
                session.settle(&mut out).await;
                if session.is_settled() {
                    session.finish(&mut out);
                }
            }
        });
        ResponseBody::Right(body)
    };
    let mut reply = Response::new(body);
    set_header(&mut reply, CONTENT_TYPE, FRAMES_TYPE);
    set_header(&mut reply, CACHE_CONTROL, "no-store");
    Ok(reply)
}
