//! Watches the changes of a bucket with a `JetStream` consumer that receives only headers.
//!
//! A plain subscription could report a change before the stream has stored it, and a reader would
//! cache the old value. The sequence numbers in deliveries and heartbeats reveal lost messages;
//! then any entry may have changed, and a new consumer starts.

use std::pin::pin;
use std::time::Duration;

use async_nats::{Client, Message, StatusCode, Subscriber};
use bytes::Bytes;
use futures::future::{Either, select};
use futures::{FutureExt, StreamExt};
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout};

use super::Nats;
use super::bucket::{NO_STREAM, check_answer, code_of};
use super::message::header;
use super::requests::{CONSUME, JetStream};
use crate::cluster::engine::changes::{ChangeFeed, OnChange};
use crate::cluster::engine::{EngineError, EngineResult, PING_TIMEOUT};

impl Nats {
    /// Watches changes forever.
    pub(crate) async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        loop {
            let is_refused = match self.bucket().await {
                Ok(bucket) => self.consume(&bucket.jetstream, changes).await.is_err(),
                Err(_) => false,
            };
            let retry = Instant::now() + RETRY_DELAY;
            sleep_until(if is_refused { changes.set_refused(REMEDY) } else { retry }).await;
        }
    }

    /// Creates a consumer, and reports its changes until a message or the connection is lost.
    async fn consume(
        &self,
        jetstream: &JetStream,
        changes: &ChangeFeed<impl OnChange>,
    ) -> Result<(), Refused> {
        let mut losses = jetstream.losses();
        let (name, messages) = match timeout(PING_TIMEOUT, self.create_consumer(jetstream)).await {
            Ok(Ok(created)) => created?,
            _ => return jetstream.denied(CONSUME).now_or_never().map_or(Ok(()), |()| Err(Refused)),
        };
        changes.set_complete();
        let forwarding = pin!(self.forward(&jetstream.client, messages, changes));
        let is_connected =
            matches!(select(forwarding, pin!(losses.changed())).await, Either::Left(_));
        changes.set_incomplete();
        if is_connected {
            // If this is lost, the server removes the consumer after a while.
            let subject = format!("$JS.API.CONSUMER.DELETE.{}.{name}", self.subjects.stream);
            let _ = jetstream.client.publish(subject, Bytes::new()).await;
        }
        Ok(())
    }

    /// Returns the name of a new consumer, and its messages.
    async fn create_consumer(
        &self,
        jetstream: &JetStream,
    ) -> EngineResult<Result<(String, Subscriber), Refused>> {
        let inbox = jetstream.client.new_inbox();
        let messages =
            jetstream.client.subscribe(inbox.clone()).await.map_err(EngineError::failure)?;
        let request = json!({
            "stream_name": self.subjects.stream,
            "config": {
                "deliver_subject": inbox,
                "deliver_policy": "new",
                "ack_policy": "none",
                "filter_subject": self.subjects.keys(),
                "headers_only": true,
                "flow_control": true,
                "idle_heartbeat": HEARTBEAT.as_nanos() as u64,
                "inactive_threshold": CONSUMER_TIMEOUT.as_nanos() as u64,
                "mem_storage": true,
                "num_replicas": 1,
            },
        });
        let name = format!("CONSUMER.CREATE.{}", self.subjects.stream);
        let made = jetstream.api(&name, &request).await?;
        // A lost bucket is created again.
        if code_of(&made).is_some_and(|code| code != NO_STREAM) {
            return Ok(Err(Refused));
        }
        check_answer(&made, "to report changes")?;
        Ok(Ok((made["name"].as_str().unwrap_or_default().into(), messages)))
    }

    /// Reports changes until a message is missing.
    async fn forward(
        &self,
        client: &Client,
        mut messages: Subscriber,
        changes: &ChangeFeed<impl OnChange>,
    ) {
        let mut delivered = 0;
        while let Ok(Some(message)) = timeout(HEARTBEAT_TIMEOUT, messages.next()).await {
            if message.status == Some(StatusCode::IDLE_HEARTBEAT) {
                // The server pauses deliveries until it gets these replies.
                let stalled = header(&message, "Nats-Consumer-Stalled");
                for to in [stalled, message.reply.as_deref()].into_iter().flatten() {
                    let _ = client.publish(to.to_owned(), Bytes::new()).await;
                }
                let last = header(&message, "Nats-Last-Consumer").and_then(|it| it.parse().ok());
                if last.is_some_and(|last: u64| last != delivered) {
                    return;
                }
                continue;
            }
            delivered += 1;
            if number_of(&message) != Some(delivered) {
                return;
            }
            if *message.subject == *self.subjects.cleared() {
                changes.publish(None);
            } else if let Some(key) = self.subjects.key_of(&message.subject) {
                changes.publish(Some(&key));
            }
        }
    }
}

/// The server does not allow a consumer.
struct Refused;

const REMEDY: &str = "allow a consumer of the bucket in NATS";

/// Returns the number of a delivery. Longer forms of the subject also contain domain and account.
fn number_of(message: &Message) -> Option<u64> {
    let tokens: Vec<&str> = message.reply.as_ref()?.split('.').collect();
    tokens.get(if tokens.len() > 9 { 8 } else { 6 })?.parse().ok()
}

/// The server's interval of heartbeats.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// After this time without any message the consumer is replaced.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(12_500);
/// After this time without a listener the server removes the consumer.
const CONSUMER_TIMEOUT: Duration = Duration::from_secs(30);
/// The delay before the next attempt.
const RETRY_DELAY: Duration = Duration::from_millis(250);
