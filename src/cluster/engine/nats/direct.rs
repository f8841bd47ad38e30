//! Reads from a bucket that may lie behind the link of a leaf node.
//!
//! `STREAM.MSG.GET` answers in base64, so a value of 770 KiB exceeds `max_payload`, and the server
//! then closes the leaf link for all its clients. A direct read returns raw bytes, but any replica
//! or mirror may answer it. So the leader is asked for its last sequence first, and a direct read
//! is accepted only if the answering server has reached that sequence.

use std::pin::pin;
use std::time::Duration;

use async_nats::{Message, ServerInfo};
use futures::future::{Either, select};
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use super::message::{BucketMessage, age_ms_max, header, time_ms};
use super::requests::{DIRECT_GET, JetStream, JetStreamRequest, UPDATE, pause};
use crate::cluster::engine::{EngineResult, Shared};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;

/// The direct reads of one bucket.
pub(crate) struct DirectReads {
    stream: String,
    /// The stream's placement, from `STREAM.INFO`.
    cluster: Value,
    /// The one attempt to set `allow_direct`.
    allowing: OnceCell<()>,
    /// The deadline of that attempt. If its caller gives up, the next caller continues it.
    allowing_ends: Shared<Option<Instant>>,
}

/// The result of a direct read.
pub(crate) enum DirectRead {
    /// The newest message of the subject, if there is one.
    Done(Option<BucketMessage>),
    /// The server's reply, which has an error.
    Refused(Value),
    /// The user may not read directly, or the bucket does not allow it and could not be changed.
    NotAllowed,
}

impl DirectReads {
    pub(crate) fn new(stream: &str, cluster: Value) -> Self {
        let (allowing, allowing_ends) = Default::default();
        Self { stream: stream.into(), cluster, allowing, allowing_ends }
    }

    /// Returns whether a reply in base64 might close a link between the bucket and `server`.
    pub(crate) fn are_needed(&self, server: &ServerInfo) -> bool {
        let is_local = self.cluster.is_null()
            || self.cluster["leader"] == *server.server_name
            || server.cluster.as_ref().is_some_and(|name| self.cluster["name"] == **name);
        !is_local && server.max_payload < BASE64_PAYLOAD_BYTES
    }

    /// Reads the newest message of a subject.
    pub(crate) async fn last_message(
        &self,
        jetstream: &JetStream,
        subject: &str,
    ) -> EngineResult<DirectRead> {
        match select(pin!(jetstream.denied(DIRECT_GET)), pin!(self.read(jetstream, subject))).await
        {
            Either::Left(_) => Ok(DirectRead::NotAllowed),
            Either::Right((read, _)) => read,
        }
    }

    async fn read(&self, jetstream: &JetStream, subject: &str) -> EngineResult<DirectRead> {
        let body = json!({ "multi_last": [subject] });
        let request = JetStreamRequest::api(&format!("DIRECT.GET.{}", self.stream), &body);
        let request = JetStreamRequest { is_batch: true, ..request };
        let name = format!("STREAM.INFO.{}", self.stream);
        loop {
            let was_tried = self.allowing.initialized();
            let info = jetstream.api(&name, &json!({ "subjects_filter": subject })).await?;
            if !info["error"].is_null() {
                return Ok(DirectRead::Refused(info));
            }
            let (config, state) = (&info["config"], &info["state"]);

            if info["cluster"]["leader"].is_null() {
                // While there is no leader, replicas answer.
            } else if state["subjects"][subject].is_null() {
                return Ok(DirectRead::Done(None));
            } else if config["allow_direct"] == true {
                if let [message, end] = &jetstream.exchange(&request).await?[..]
                    && up_to(end) >= state["last_seq"].as_u64()
                    && self.is_of_bucket(message, &info["created"])
                    && let Some(message) = BucketMessage::read_direct(message, age_ms_max(config))
                {
                    return Ok(DirectRead::Done(Some(message)));
                }
            } else if was_tried {
                return Ok(DirectRead::NotAllowed);
            } else {
                self.allowing.get_or_init(|| self.allow(jetstream, config.clone())).await;
            }
            pause().await;
        }
    }

    /// Whether a message is from this bucket, not an older one of the same name in a mirror.
    fn is_of_bucket(&self, message: &Message, created: &Value) -> bool {
        let stored_ms = header(message, "Nats-Time-Stamp").and_then(time_ms);
        let created_ms = created.as_str().and_then(time_ms);
        header(message, "Nats-Stream") == Some(&self.stream) || stored_ms > created_ms
    }

    async fn allow(&self, jetstream: &JetStream, mut config: Value) {
        config["allow_direct"] = true.into();
        let name = format!("STREAM.UPDATE.{}", self.stream);
        let end = *self.allowing_ends.lock().get_or_insert(Instant::now() + UPDATE_TIMEOUT);
        let (update, denied) =
            (pin!(jetstream.api(&name, &config)), pin!(jetstream.denied(UPDATE)));
        // A user without this permission reads as if the bucket were local.
        let _ = timeout_at(end, select(update, denied)).await;
    }
}

/// Returns the last sequence of the server that has answered a direct read.
fn up_to(end: &Message) -> Option<u64> {
    header(end, "Nats-UpTo-Sequence")?.parse().ok()
}

/// The `max_payload` that is enough for the largest value in base64.
const BASE64_PAYLOAD_BYTES: usize = VALUE_BYTES_MAX * 3 / 2;
/// The time to wait for the change of the bucket. A denial by another server is not reported.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(10);
