//! Watches the changes of a bucket with a `JetStream` consumer that receives only headers.
//!
//! A plain subscription could report a change before the stream has stored it, and a reader would
//! cache the old value. Numbers of deliveries and heartbeats show lost messages; then any entry may
//! have changed, and a new consumer starts.

use std::time::Duration;

use async_nats::{Message, StatusCode, Subscriber};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::{Either, select};
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout};

use super::BucketEntries;
use super::bucket::{OpenBucket, check_answer};
use crate::cluster::engine::changes::{ChangeFeed, OnChange};
use crate::cluster::engine::{EngineError, EngineResult, PING_TIMEOUT};

/// Watches changes forever.
pub(crate) async fn listen(entries: &BucketEntries, changes: &ChangeFeed<impl OnChange>) {
    loop {
        if let Ok(bucket) = entries.bucket().await {
            let mut losses = bucket.jetstream.losses();
            if let Ok(Ok(consumer)) = timeout(PING_TIMEOUT, Consumer::open(&bucket)).await {
                changes.set_complete();
                let name = consumer.name.clone();
                let lost = std::pin::pin!(losses.changed());
                let forwarding = std::pin::pin!(forward(entries, changes, &bucket, consumer));
                let end = select(forwarding, lost).await;
                changes.set_incomplete();
                if matches!(end, Either::Left(_)) {
                    // If this is lost, the server removes the consumer after a while.
                    let stream = &bucket.subjects.stream;
                    let name = format!("$JS.API.CONSUMER.DELETE.{stream}.{name}");
                    let _ = bucket.jetstream.client().publish(name, Bytes::new()).await;
                }
            }
        }
        sleep_until(Instant::now() + RETRY_DELAY).await;
    }
}

/// Reports changes until a message is missing.
async fn forward(
    entries: &BucketEntries,
    changes: &ChangeFeed<impl OnChange>,
    bucket: &OpenBucket,
    mut consumer: Consumer,
) {
    let client = bucket.jetstream.client();
    while let Ok(Some(message)) = timeout(HEARTBEAT_TIMEOUT, consumer.messages.next()).await {
        if message.status == Some(StatusCode::IDLE_HEARTBEAT) {
            let of = |name: &str| Some(message.headers.as_ref()?.get(name)?.as_str());
            // The server pauses deliveries until it gets these replies.
            let reply = message.reply.as_deref();
            for to in [of("Nats-Consumer-Stalled"), reply].into_iter().flatten() {
                let _ = client.publish(to.to_owned(), Bytes::new()).await;
            }
            let last = of("Nats-Last-Consumer").and_then(|number| number.parse().ok());
            if last.is_some_and(|last: u64| last != consumer.delivered) {
                return;
            }
            continue;
        }
        consumer.delivered += 1;
        if number_of(&message) != Some(consumer.delivered) {
            return;
        }
        if *message.subject == *bucket.subjects.cleared() {
            changes.publish(None);
        } else if let Some(name) = bucket.subjects.key_of(&message.subject)
            && let Some(key) = name.strip_prefix(&entries.prefix[..])
        {
            changes.publish(Some(key));
        }
    }
}

/// A consumer and its messages.
struct Consumer {
    name: String,
    messages: Subscriber,
    delivered: u64,
}

impl Consumer {
    async fn open(bucket: &OpenBucket) -> EngineResult<Self> {
        let client = bucket.jetstream.client();
        let inbox = client.new_inbox();
        let messages = client.subscribe(inbox.clone()).await.map_err(EngineError::failure)?;
        let request = json!({
            "stream_name": bucket.subjects.stream,
            "config": {
                "deliver_subject": inbox,
                "deliver_policy": "new",
                "ack_policy": "none",
                "filter_subject": bucket.subjects.keys(),
                "headers_only": true,
                "flow_control": true,
                "idle_heartbeat": HEARTBEAT.as_nanos() as u64,
                "inactive_threshold": CONSUMER_TIMEOUT.as_nanos() as u64,
                "mem_storage": true,
                "num_replicas": 1,
            },
        });
        let name = format!("CONSUMER.CREATE.{}", bucket.subjects.stream);
        let made = bucket.jetstream.api(&name, &request).await?;
        check_answer(&made, "to report changes", &[])?;
        let name = made["name"].as_str().unwrap_or_default().to_owned();
        Ok(Self { name, messages, delivered: 0 })
    }
}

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
