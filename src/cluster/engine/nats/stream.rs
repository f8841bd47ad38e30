//! An open bucket, and the server's clock.

use std::time::Duration;

use async_nats::HeaderMap;
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::bucket::{check, check_server, check_version, config_of};
use super::direct::{DirectRead, DirectReads};
use super::listing::Listing;
use super::message::{BucketMessage, time_ms};
use super::requests::{JetStream, JetStreamRequest};
use super::subjects::Subjects;
use crate::cluster::engine::address::{Address, NatsBucket};
use crate::cluster::engine::shared::Shared;
use crate::cluster::engine::store::{EngineError, EngineResult};

/// A bucket that has been checked.
pub(crate) struct OpenBucket {
    pub(crate) jetstream: JetStream,
    pub(crate) subjects: Subjects,
    /// The bucket's limit on the age of messages; 0 for none.
    age_ms_max: u64,
    direct: DirectReads,
    clock: Shared<ServerClock>,
    /// Whether the bucket was missing in the last reply.
    is_gone: Shared<bool>,
}

/// A measurement of the server's clock.
#[derive(Clone, Copy)]
struct ServerClock {
    server_ms: u64,
    at: Instant,
    /// The duration of the request; the error is at most half of it.
    round_trip: Duration,
}

impl OpenBucket {
    /// Connects and opens the bucket, or creates it.
    pub(crate) async fn open(address: &Address, settings: &NatsBucket) -> EngineResult<Self> {
        let subjects = Subjects::new(&settings.name);
        let jetstream = JetStream::open(address, &subjects).await?;
        let server = jetstream.client().server_info();
        check_server(&server)?;
        let (mut found, mut clock) = load_info(&jetstream, &subjects).await?;
        jetstream.was_reached.set(true);
        if code_of(&found) == Some(NO_STREAM) {
            let name = format!("STREAM.CREATE.{}", subjects.stream);
            let made = jetstream.api(&name, &config_of(&subjects, settings)).await?;
            // Another client may have created it meanwhile, with other settings.
            check_answer(&made, "to create the bucket", &[NAME_IN_USE])?;
            (found, clock) = load_info(&jetstream, &subjects).await?;
        }
        check_answer(&found, "to describe the bucket", &[])?;
        let version = found["config"]["metadata"]["_nats.ver"].as_str();
        check_version(version.unwrap_or(&server.version))?;
        check(&found["config"], &subjects, settings)?;
        let age_ms_max = found["config"]["max_age"].as_u64().unwrap_or(0) / 1_000_000;
        let clock = clock.ok_or_else(|| EngineError::failure("NATS has sent no time"))?;
        let (clock, is_gone) = (Shared::new(clock), Shared::new(false));
        let direct = DirectReads::new(&subjects.stream, found["cluster"].take());
        Ok(Self { jetstream, subjects, age_ms_max, direct, clock, is_gone })
    }

    /// Returns `false` if the bucket was deleted, or lost by a server that kept it in memory, and
    /// if the runtime of the connection has ended.
    pub(crate) fn is_usable(&self) -> bool {
        !self.is_gone.get() && self.jetstream.is_running()
    }

    /// Returns the error of a reply, and notes a missing bucket.
    fn check(&self, answer: &Value, what: &str) -> EngineResult<()> {
        *self.is_gone.lock() |= code_of(answer) == Some(NO_STREAM);
        check_answer(answer, what, &[])
    }

    /// Returns information about the bucket, and measures the server's clock.
    pub(crate) async fn load_info(&self) -> EngineResult<Value> {
        let (found, clock) = load_info(&self.jetstream, &self.subjects).await?;
        self.check(&found, "to describe the bucket")?;
        let last = self.clock.get();
        let is_old = last.at.elapsed() > CLOCK_MAX_AGE;
        if let Some(clock) = clock.filter(|clock| is_old || clock.round_trip <= last.round_trip) {
            self.clock.set(clock);
        }
        Ok(found)
    }

    /// Returns the server's clock.
    pub(crate) fn now_ms(&self) -> u64 {
        let clock = self.clock.get();
        clock.server_ms + clock.at.elapsed().as_millis() as u64
    }

    /// Returns the remaining lifetime in milliseconds, -1 without an end; `None` if this is no live
    /// entry.
    pub(crate) fn ttl_left_ms(&self, message: &BucketMessage) -> Option<i64> {
        let Some(deadline_ms) = message.deadline_ms else { return message.is_entry.then_some(-1) };
        let ttl_left_ms =
            deadline_ms.checked_sub(self.now_ms()).filter(|ttl_left_ms| *ttl_left_ms > 0)?;
        message.is_entry.then(|| ttl_left_ms.min(LEFT_MS_MAX).cast_signed())
    }

    /// Returns the keys with a prefix, including some that were removed lately.
    pub(crate) async fn names_with_prefix(&self, prefix: &[u8]) -> EngineResult<Vec<Vec<u8>>> {
        let mut listing = Listing::default();
        loop {
            let filter = self.subjects.keys();
            let body = json!({ "subjects_filter": filter, "offset": listing.offset });
            let request = JetStreamRequest {
                subject: format!("$JS.API.STREAM.INFO.{}", self.subjects.stream),
                payload: body.to_string().into(),
                may_repeat: true,
                is_slow: true,
                ..JetStreamRequest::default()
            };
            let found = self.jetstream.send(&request).await?;
            self.check(&found, "to list the keys")?;
            let page = found["state"]["subjects"].as_object().into_iter().flat_map(|it| it.keys());
            if listing.add(page.cloned().collect(), found["total"].as_u64().unwrap_or(0) as usize) {
                let keys = listing.subjects.iter().filter_map(|it| self.subjects.key_of(it));
                return Ok(keys.filter(|name| name.starts_with(prefix)).collect());
            }
        }
    }

    /// Returns the newest message of a subject, which may be a marker.
    pub(crate) async fn last_message(&self, subject: &str) -> EngineResult<Option<BucketMessage>> {
        if self.direct.are_needed(&self.jetstream.client().server_info()) {
            // The future is large and would be part of every read.
            match Box::pin(self.direct.last_message(&self.jetstream, subject)).await? {
                DirectRead::Done(message) => return Ok(message),
                DirectRead::Refused(answer) => self.check(&answer, "to read")?,
                DirectRead::NotAllowed => {}
            }
        }
        let name = format!("STREAM.MSG.GET.{}", self.subjects.stream);
        let answer = self.jetstream.api(&name, &json!({ "last_by_subj": subject })).await?;
        if code_of(&answer) == Some(NO_MESSAGE) {
            return Ok(None);
        }
        self.check(&answer, "to read")?;
        let message = BucketMessage::read(&answer, self.age_ms_max);
        message.map(Some).ok_or_else(|| EngineError::failure("NATS has sent an invalid message"))
    }

    /// Publishes a message and returns its sequence; `None` if `after` is not the sequence of the
    /// subject's last message (0 for none).
    pub(crate) async fn publish(
        &self,
        subject: &str,
        payload: Bytes,
        mut headers: HeaderMap,
        after: Option<u64>,
    ) -> EngineResult<Option<u64>> {
        if let Some(after) = after {
            headers.insert("Nats-Expected-Last-Subject-Sequence", after.to_string());
        }
        let bytes = (payload.len() + subject.len()) as u64 + OVERHEAD_BYTES;
        let subject = subject.to_owned();
        let request = JetStreamRequest { subject, headers, payload, ..JetStreamRequest::default() };
        loop {
            let answer = self.jetstream.send(&request).await?;
            let Some(code) = code_of(&answer) else {
                return Ok(Some(answer["seq"].as_u64().unwrap_or(0)));
            };
            if after.is_some() && WRONG_SEQUENCE.contains(&code) {
                return Ok(None);
            }
            let why = answer["error"]["description"].as_str().unwrap_or_default();
            if !(why.contains("maximum bytes exceeded") && Box::pin(self.make_room(bytes)).await?) {
                check_answer(&answer, "to store", &[])?;
            }
        }
    }

    /// Removes the oldest messages of a full bucket with `discard: new`, as the server does with
    /// `old`. Returns whether a message of `bytes` can fit at all.
    async fn make_room(&self, bytes: u64) -> EngineResult<bool> {
        let found = self.load_info().await?;
        let number = |part: &str, name: &str| found[part][name].as_u64().unwrap_or(0);
        let (bytes_max, held_bytes) = (number("config", "max_bytes"), number("state", "bytes"));
        if bytes >= bytes_max {
            return Ok(false);
        }
        let kept_bytes = (bytes_max - bytes_max / FREED_PART).saturating_sub(bytes);
        // Another writer may have made room already.
        if kept_bytes >= held_bytes {
            return Ok(true);
        }
        let messages = u128::from(number("state", "messages"));
        let keep = (messages * u128::from(kept_bytes) / u128::from(held_bytes)) as u64;
        // Without a filter the server would count sequences, not messages.
        let request = json!({ "filter": self.subjects.all(), "keep": keep });
        let name = format!("STREAM.PURGE.{}", self.subjects.stream);
        Ok(code_of(&self.jetstream.api(&name, &request).await?).is_none())
    }
}

async fn load_info(
    jetstream: &JetStream,
    subjects: &Subjects,
) -> EngineResult<(Value, Option<ServerClock>)> {
    let start = Instant::now();
    let found = jetstream.api(&format!("STREAM.INFO.{}", subjects.stream), &Value::Null).await?;
    let round_trip = start.elapsed();
    let clock = time_ms(&found["ts"]).map(|server_ms| ServerClock {
        server_ms,
        at: start + round_trip / 2,
        round_trip,
    });
    Ok((found, clock))
}

/// Returns the error of a reply, except for the codes in `allowed`.
pub(crate) fn check_answer(answer: &Value, what: &str, allowed: &[u64]) -> EngineResult<()> {
    match code_of(answer) {
        Some(code) if !allowed.contains(&code) => {
            let why = answer["error"]["description"].as_str().unwrap_or_default();
            Err(EngineError::failure(format!("NATS refused {what}: {why} ({code})")))
        }
        _ => Ok(()),
    }
}

/// Returns the error code of a reply.
fn code_of(answer: &Value) -> Option<u64> {
    let error = answer.get("error")?;
    Some(error["err_code"].as_u64().unwrap_or_default())
}

/// Error codes of `JetStream`.
const NO_MESSAGE: u64 = 10037;
const NO_STREAM: u64 = 10059;
const NAME_IN_USE: u64 = 10058;
const WRONG_SEQUENCE: [u64; 2] = [10071, 10164];
/// More than the headers of a message and what the server stores with it.
const OVERHEAD_BYTES: u64 = 256;
/// One part in so many of a bucket is free after room was made: the next writes fit too.
const FREED_PART: u64 = 16;
/// The largest integer that JavaScript clients can read.
const LEFT_MS_MAX: u64 = (1 << 53) - 1;
/// After this time a measurement is replaced even by a less exact one.
const CLOCK_MAX_AGE: Duration = Duration::from_secs(60);
