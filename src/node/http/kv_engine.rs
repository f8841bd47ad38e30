//! Entries of an engine as HTTP resources, with the interface of [`kv`](super::kv).
//!
//! The engine checks `If-Match` and `If-None-Match: *` of a `PUT` atomically. `DELETE` with a
//! precondition is refused, since engines have no such command.

use hyper::header::{HeaderMap, IF_MATCH, IF_NONE_MATCH};
use hyper::{Method, StatusCode};

use super::entry::{Found, METHODS, check_reply, deleted, max_age, reply_error, stored, tag};
use super::reply::{
    HandlerResult, HttpResponse, error_response, method_not_allowed, refusal, unavailable,
};
use crate::cluster::engine::WriteCondition;
use crate::cluster::engine::header::{PLAIN_BYTES_MAX, VersionGenerator, decode};
use crate::cluster::wire::{Decoder, Protocol, Value};
use crate::node::net::session::ClientSession;

/// A request for an entry of an engine.
pub(crate) struct EngineEntry {
    pub(crate) session: ClientSession,
    pub(crate) key: Vec<u8>,
    pub(crate) headers: HeaderMap,
}

impl EngineEntry {
    pub(crate) async fn answer(mut self, method: &Method, body: &[u8]) -> HandlerResult {
        match *method {
            Method::GET | Method::HEAD => {
                let found = self.read().await?;
                let found = found.ok_or_else(|| error_response(StatusCode::NOT_FOUND))?;
                Ok(found.1.response(&self.headers))
            }
            Method::PUT => self.put(body).await,
            Method::DELETE => match self.condition()? {
                WriteCondition::Always => {
                    deleted(&self.session.run(Protocol::Resp3, &[b"DEL", &self.key]).await)
                }
                _ => Err(refusal(
                    StatusCode::BAD_REQUEST,
                    "engines have no deletes with If-Match or If-None-Match",
                )),
            },
            _ => Err(method_not_allowed(METHODS)),
        }
    }

    async fn put(&mut self, value: &[u8]) -> HandlerResult {
        if value.len() > PLAIN_BYTES_MAX {
            return Err(error_response(StatusCode::PAYLOAD_TOO_LARGE));
        }
        let ttl_ms = match max_age(&self.headers)? {
            Some(seconds) => seconds.get().saturating_mul(1000).to_string(),
            None => "-1".to_owned(),
        };
        let failed = || error_response(StatusCode::PRECONDITION_FAILED);
        let mut condition = self.condition()?;
        if let WriteCondition::IfPresent = condition {
            // `*` stands for any version, so use the current one.
            condition = WriteCondition::IfVersion(self.read().await?.ok_or_else(failed)?.0);
        }
        let (bytes, version) = VersionGenerator::default().encode(value);
        let mut words: Vec<&[u8]> = vec![b"TC.STORE", &self.key, &bytes, ttl_ms.as_bytes()];
        match &condition {
            WriteCondition::IfAbsent => words.push(b"NX"),
            WriteCondition::IfVersion(version) => words.extend([&b"IF"[..], version]),
            _ => {}
        }
        let reply = self.session.run(Protocol::Resp3, &words).await;
        check_reply(&reply)?;
        if reply == b":0\r\n" { Err(failed()) } else { Ok(stored(Some(tag(version)))) }
    }

    /// Returns the condition of a write, from the request's headers.
    fn condition(&self) -> Result<WriteCondition<'static>, HttpResponse> {
        match (self.headers.get(IF_MATCH), self.headers.get(IF_NONE_MATCH)) {
            (None, None) => Ok(WriteCondition::Always),
            (None, Some(value)) if value == "*" => Ok(WriteCondition::IfAbsent),
            (Some(value), None) if value == "*" => Ok(WriteCondition::IfPresent),
            (Some(value), None) => {
                let digits = value.to_str().ok().and_then(|text| {
                    text.trim().strip_prefix('"')?.strip_suffix('"').filter(|it| it.len() == 32)
                });
                let version = digits.and_then(|digits| u128::from_str_radix(digits, 16).ok());
                // A tag that is no version matches nothing.
                let version =
                    version.ok_or_else(|| error_response(StatusCode::PRECONDITION_FAILED))?;
                Ok(WriteCondition::IfVersion(version.to_be_bytes()))
            }
            _ => Err(refusal(
                StatusCode::BAD_REQUEST,
                "engines know If-Match with one tag or *, or If-None-Match: *",
            )),
        }
    }

    /// Reads the entry with its version.
    async fn read(&mut self) -> Result<Option<([u8; 16], Found)>, HttpResponse> {
        let reply = self.session.run(Protocol::Resp3, &[b"TC.FETCH", &self.key]).await;
        check_reply(&reply)?;
        let (mut decoder, mut input) = (Decoder::of_replies(), reply.as_slice());
        let Ok(Some(frame)) = decoder.decode(&mut input) else { return Err(unavailable()) };
        let Value::Array(entries) = frame.value() else { return Err(unavailable()) };
        let parts = match entries.into_iter().next() {
            Some(Value::Null) => return Ok(None),
            Some(Value::Error(reason)) => return Err(reply_error(&reason)),
            Some(Value::Array(parts)) => parts,
            _ => return Err(unavailable()),
        };
        let [Value::Bulk(stored), Value::Integer(ttl_ms)] = &parts[..] else {
            return Err(unavailable());
        };
        let entry = decode(stored).ok_or_else(unavailable)?;
        let found = Found {
            tag: tag(entry.version),
            flags: entry.flags.into(),
            // HTTP has no value for forever; caches keep nothing longer than a year.
            ttl_seconds: u64::try_from(*ttl_ms).map_or(31_536_000, |ttl_ms| ttl_ms / 1000),
            value: entry.value.to_vec(),
        };
        Ok(Some((entry.version, found)))
    }
}
