//! Entries as HTTP resources: `/v1/kv/KEY`.
//!
//! `GET` returns the value with its version as `ETag`, and the remaining lifetime as
//! `Cache-Control: no-cache, max-age`, so that caches keep it and revalidate it before each use. It
//! returns 304 for a current `If-None-Match`, and 404 for a missing entry. `PUT` stores the body,
//! for the time of `Cache-Control: max-age`. `DELETE` removes the entry. `If-Match` and
//! `If-None-Match: *` are checked atomically, but on this node only.

use std::rc::Rc;

use hyper::header::{HeaderMap, HeaderName, IF_MATCH, IF_NONE_MATCH};
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::entry::{
    Found, METHODS, check_reply, deleted, matches_tag, max_age, reply_error, stored, tag,
};
use super::kv_engine;
use super::reply::{
    HandlerResult, HttpResponse, error_response, method_not_allowed, refusal, unavailable,
};
use super::request::RequestContext;
use crate::cluster::engine::wall_ms;
use crate::cluster::wire::limits::{FRAME_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX};
use crate::cluster::wire::{Decoder, Protocol, ReplicaRecord, Reply as WireReply, Request};
use crate::node::net::session::ClientSession;
use crate::node::shards::worker::Worker;

/// Handles a request for one entry. `key` is escaped as in the path.
pub(crate) async fn answer(context: RequestContext, key: &str) -> HandlerResult {
    let trust = context.trust()?;
    let key = unescaped(key).filter(|key| key.len() <= KEY_BYTES_MAX);
    let key = key.ok_or_else(|| refusal(StatusCode::BAD_REQUEST, KEY))?;
    let (worker, from) = (context.worker, context.from.ip());
    let (method, headers) = (context.request.method().clone(), context.request.headers().clone());
    let body = match method {
        Method::PUT => RequestContext::body(context.request, FRAME_BYTES_MAX).await?,
        _ => bytes::Bytes::new(),
    };
    if body.len() > VALUE_BYTES_MAX {
        return Err(error_response(StatusCode::PAYLOAD_TOO_LARGE));
    }
    if worker.engine.is_some() {
        let session = ClientSession::open(&worker, from, trust, Protocol::Resp3);
        let session = session.ok_or_else(unavailable)?;
        return kv_engine::EngineEntry { session, key, headers }.answer(&method, &body).await;
    }
    // On the thread that owns the key, nothing runs between a check and the write.
    let owned_key = key.clone();
    let task = move |worker: &Rc<Worker>| {
        let session = ClientSession::open(worker, from, trust, Protocol::Resp3);
        let (session, epoch) = (session.ok_or_else(unavailable)?, worker.config().epoch);
        NodeEntry { session, epoch, key, headers }.answer(&method, &body)
    };
    worker.run_at_key(&owned_key, task).await.ok_or_else(unavailable)?
}

/// A request for an entry of this node.
struct NodeEntry {
    session: ClientSession,
    epoch: u64,
    key: Vec<u8>,
    headers: HeaderMap,
}

impl NodeEntry {
    fn answer(mut self, method: &Method, body: &[u8]) -> HandlerResult {
        match *method {
            Method::GET | Method::HEAD => {
                let entry = self.read(false)?;
                let entry = entry.ok_or_else(|| error_response(StatusCode::NOT_FOUND))?;
                let found = Found {
                    tag: tag(entry.version.to_bytes()),
                    flags: entry.flags,
                    ttl_seconds: entry.expires_at_ms.saturating_sub(wall_ms()) / 1000,
                    value: entry.value.unwrap_or_default(),
                };
                Ok(found.response(&self.headers))
            }
            Method::PUT => self.put(body),
            Method::DELETE => {
                self.check()?;
                deleted(&self.session.run_now(Protocol::Resp3, &[b"DEL", &self.key]))
            }
            _ => Err(method_not_allowed(METHODS)),
        }
    }

    fn put(&mut self, value: &[u8]) -> HandlerResult {
        self.check()?;
        let ttl = max_age(&self.headers)?.map(|seconds| seconds.to_string());
        let mut words: Vec<&[u8]> = vec![b"SET", &self.key, value];
        if let Some(ttl) = &ttl {
            words.extend([&b"EX"[..], ttl.as_bytes()]);
        }
        check_reply(&self.session.run_now(Protocol::Resp3, &words))?;
        // A token without the right to read gets no version.
        let entry = self.read(true).ok().flatten();
        Ok(stored(entry.map(|entry| tag(entry.version.to_bytes()))))
    }

    /// Checks the preconditions of a write.
    fn check(&mut self) -> Result<(), HttpResponse> {
        if !self.headers.contains_key(IF_MATCH) && !self.headers.contains_key(IF_NONE_MATCH) {
            return Ok(());
        }
        let tag = self.read(true)?.map(|entry| tag(entry.version.to_bytes()));
        let is_named = |header: &HeaderName| {
            tag.as_ref().is_some_and(|tag| matches_tag(&self.headers, header, tag))
        };
        let is_met = (!self.headers.contains_key(IF_MATCH) || is_named(&IF_MATCH))
            && !is_named(&IF_NONE_MATCH);
        if is_met { Ok(()) } else { Err(error_response(StatusCode::PRECONDITION_FAILED)) }
    }

    /// Reads the entry; with `digest`, the value may be left out.
    fn read(&mut self, digest: bool) -> Result<Option<ReplicaRecord>, HttpResponse> {
        let mut bytes = Vec::new();
        let hello = Request::Hello { epoch: self.epoch, pushes: false };
        let get = Request::Get { key: self.key.clone(), digest };
        let encoded = hello.encode(&mut bytes).and_then(|()| get.encode(&mut bytes));
        encoded.map_err(|_| error_response(StatusCode::BAD_REQUEST))?;
        let out = self.session.execute(&bytes);
        let (mut decoder, mut input) = (Decoder::of_replies(), out.as_slice());
        let mut last = None;
        while let Ok(Some(frame)) = decoder.decode(&mut input) {
            last = WireReply::decode(frame).ok();
        }
        match last {
            Some(WireReply::Held(entry)) => Ok(Some(entry)),
            Some(WireReply::Gone { .. } | WireReply::Forgot { .. }) => Ok(None),
            Some(WireReply::Refused { reason }) => Err(reply_error(&reason)),
            _ => Err(unavailable()),
        }
    }
}

/// Decodes a key of a path; `None` if it is empty or a `%` is without two digits.
fn unescaped(text: &str) -> Option<Vec<u8>> {
    let key: Vec<u8> = percent_decode_str(text).collect();
    // Each valid escape has made the text two bytes shorter.
    let are_valid = text.len() - key.len() == 2 * text.matches('%').count();
    (are_valid && !key.is_empty()).then_some(key)
}

const KEY: &str = "the path must end with a key of 1 to 1024 bytes, escaped as in URLs";

const _: () = assert!(KEY_BYTES_MAX == 1024, "as the text says");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_any_bytes_escaped() {
        assert_eq!(unescaped("user%3A1").as_deref(), Some(&b"user:1"[..]));
        assert_eq!(unescaped("a/b%0d%0A%ff").as_deref(), Some(&b"a/b\r\n\xff"[..]));
        for wrong in ["", "%", "%4", "%zz"] {
            assert_eq!(unescaped(wrong), None, "{wrong}");
        }
    }
}
