//! Frames as `POST {url}/v1/frames`, each with an answer of its own.
//!
//! Nothing is connected, so such a link is open at once: if the node is down, the greeting fails.
//! The server is not trusted: a body is read up to the longest valid answer, and redirects are not
//! followed, since they would send the token to another server.

use core::task::{Context, Poll, Waker};
use std::collections::VecDeque;

use js_sys::{Promise, Uint8Array};
use wasm_bindgen::prelude::wasm_bindgen;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{
    AbortController, Headers, ReadableStreamDefaultReader, RequestInit, RequestRedirect, Response,
};

use super::{not_connected, property};
use crate::cluster::client::platform::{
    ANSWER_BYTES_MAX, Connection, LOCKED_OUT, LinkFailure, PROXY_ANSWERED, Received, lost,
};
use crate::cluster::coordinator::link::{ANSWERED, BUSY, FAILED, NO_AUTH, NO_PERM};
use crate::local::future::BoxFuture;

/// The maximum number of frames in flight. A browser opens at most six connections to a server.
const UNDER_WAY_MAX: usize = 4;

/// How much is read of an error response; a node sends one line.
const ERROR_BYTES_MAX: usize = 4096;

#[wasm_bindgen]
extern "C" {
    /// The global function, which web-sys has only as a method of each kind of scope.
    #[wasm_bindgen(catch)]
    fn fetch(url: &str, init: &RequestInit) -> Result<Promise, JsValue>;
}

/// The requests to one node.
pub(super) struct Requests {
    url: String,
    headers: Headers,
    /// The number of the next frame.
    next: u32,
    under_way: Vec<Request>,
    results: VecDeque<Result<Received, LinkFailure>>,
    waker: Waker,
}

/// A frame without an answer. Dropping it aborts it.
struct Request {
    frame: u32,
    controller: AbortController,
    /// The head and the body.
    response: BoxFuture<Result<(Head, Vec<u8>), JsValue>>,
}

/// What the status and the headers of a response say.
#[derive(Clone, Copy)]
struct Head {
    status: u16,
    is_from_proxy: bool,
}

impl Requests {
    /// Returns a link to the node at `url`, without asking it.
    pub(super) fn new(url: &str, token: Option<&str>) -> Result<Self, LinkFailure> {
        let headers = Headers::new().map_err(|_| lost("this runtime has no fetch"))?;
        _ = headers.set("content-type", "application/vnd.tidecache.resp3");
        if let Some(token) = token {
            // The exception would quote the token.
            headers
                .set("authorization", &format!("Bearer {token}"))
                .map_err(|_| lost("the token has characters that no header can carry"))?;
        }
        Ok(Self {
            url: format!("{}/v1/frames", url.trim_end_matches('/')),
            headers,
            next: 0,
            under_way: Vec::new(),
            results: VecDeque::new(),
            waker: Waker::noop().clone(),
        })
    }

    fn post(&self, frame: u32, body: &[u8]) -> Result<Request, JsValue> {
        let controller = AbortController::new()?;
        let init = RequestInit::new();
        init.set_method("POST");
        init.set_headers(&self.headers);
        init.set_body(&Uint8Array::from(body));
        init.set_signal(Some(&controller.signal()));
        // Edge workers do not support `error`. With `manual` a redirect never has the status 200.
        init.set_redirect(RequestRedirect::Manual);
        // The future handles the rejection from now on, also if it is dropped before it is polled.
        let response = JsFuture::from(fetch(&self.url, &init)?);
        Ok(Request { frame, controller, response: Box::pin(read(response)) })
    }

    /// Moves the requests that have ended to the results.
    fn advance(&mut self, context: &mut Context<'_>) {
        self.waker.clone_from(context.waker());
        self.under_way.retain_mut(|request| {
            let Poll::Ready(response) = request.response.as_mut().poll(context) else {
                return true;
            };
            self.results.push_back(match response {
                Ok((head, body)) => answer(request.frame, head, body),
                Err(_) => Err(not_connected(&self.url)),
            });
            // `poll_receive` and `poll_ready` can both progress now, but the caller polls only one.
            self.waker.wake_by_ref();
            false
        });
    }
}

impl Connection for Requests {
    fn is_ordered(&self) -> bool {
        false
    }

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        self.advance(context);
        if self.under_way.len() < UNDER_WAY_MAX { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    fn send(&mut self, frame: Vec<u8>) -> Result<(), LinkFailure> {
        let request = self.post(self.next, &frame).map_err(|_| not_connected(&self.url))?;
        self.next = self.next.wrapping_add(1);
        self.under_way.push(request);
        // Its future cannot wake the task until it has been polled.
        self.waker.wake_by_ref();
        Ok(())
    }

    /// Waits for the responses, since `fetch` does not report when a request has been sent.
    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<Result<(), LinkFailure>> {
        self.advance(context);
        if self.under_way.is_empty() { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<Received, LinkFailure>> {
        self.advance(context);
        self.results.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn abandon(&mut self, frame: u32) {
        self.under_way.retain(|request| request.frame != frame);
        self.results.retain(
            |result| !matches!(result, Ok(Received::Answer { frame: of, .. }) if *of == frame),
        );
        self.waker.wake_by_ref();
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        // This also ends a body that is too long. It does nothing to one that was read.
        self.controller.abort();
    }
}

/// Returns the head and the body of a response; no body if it is too long.
async fn read(response: JsFuture) -> Result<(Head, Vec<u8>), JsValue> {
    let response: Response = response.await?.unchecked_into();
    let (status, mut body) = (response.status(), Vec::new());
    let head = Head { status, is_from_proxy: status == 503 && lacks_retry_after(&response) };
    // The connection is not reused before the body was read, also that of an error.
    let limit = if status == 200 { ANSWER_BYTES_MAX } else { ERROR_BYTES_MAX };
    let Some(stream) = response.body() else { return Ok((head, body)) };
    let reader: ReadableStreamDefaultReader = stream.get_reader().unchecked_into();
    loop {
        let chunk = property(&JsFuture::from(reader.read()).await?, "value");
        if chunk.is_undefined() {
            return Ok((head, body));
        }
        let chunk: Uint8Array = chunk.unchecked_into();
        let (start, length) = (body.len(), chunk.length() as usize);
        if length > limit - start {
            return Ok((head, Vec::new()));
        }
        body.resize(start + length, 0);
        chunk.copy_to(&mut body[start..]);
    }
}

/// Whether a response is known to have no `Retry-After`. Another origin may hide it from a page.
fn lacks_retry_after(response: &Response) -> bool {
    let is_cors = property(response, "type").as_string().as_deref() == Some("cors");
    !is_cors && matches!(response.headers().has("retry-after"), Ok(false))
}

/// Interprets a response. Frame 0 is the greeting: if it gets no valid answer, the whole link fails
/// with a reason.
fn answer(frame: u32, head: Head, body: Vec<u8>) -> Result<Received, LinkFailure> {
    let Head { status, is_from_proxy } = head;
    let result = match (status, frame) {
        (200, _) if !body.is_empty() => {
            return Ok(Received::Answer {
                frame,
                status: ANSWERED,
                bytes: body,
                reason: None,
                is_from_proxy,
            });
        }
        (401, _) => NO_AUTH,
        (403, _) => NO_PERM,
        (429, 0) => return Err(lost(LOCKED_OUT)),
        (429 | 503, _) => BUSY,
        // A browser hides the status of a redirect.
        (0 | 300..=399, 0) => {
            return Err(lost("it redirects; use the address of the node itself"));
        }
        (_, 0) => {
            return Err(lost(format!(
                "it answers with status {status} and no frame; is it a node?"
            )));
        }
        _ => FAILED,
    };
    let remedy = match status {
        401 | 403 => None,
        413 => Some("let the proxy before it accept bodies of 2 MiB"),
        429 => Some(LOCKED_OUT),
        503 => Some("it is overloaded"),
        _ => Some("check the proxy before it"),
    };
    let reason = if is_from_proxy {
        Some(PROXY_ANSWERED.to_owned())
    } else {
        remedy.map(|remedy| format!("it answers with status {status}; {remedy}"))
    };
    Ok(Received::Answer { frame, status: result, bytes: Vec::new(), reason, is_from_proxy })
}
