//! Entries in a key-value bucket of NATS `JetStream`, with the same messages as `natsEngine` of the
//! npm package.
//!
//! Reads ask the stream's leader (`STREAM.MSG.GET`), since replicas may lag. Conditional writes
//! name the sequence of the key's last message; when one fails, another write has succeeded, so
//! retries come to an end. Removed entries leave a marker for a minute, by which watchers learn of
//! the removal.

pub(crate) mod bucket;
pub(crate) mod consumer;
pub(crate) mod direct;
pub(crate) mod entries;
pub(crate) mod message;
pub(crate) mod requests;
#[cfg(feature = "node")]
pub(crate) mod scan;
pub(crate) mod stream;
pub(crate) mod subjects;

use async_nats::HeaderMap;
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::changes::{ChangeFeed, OnChange};
use super::header::decode;
use super::reconnect::Reconnecting;
use super::shared::Shared;
use super::store::{
    EngineError, EngineInfo, EngineLimits, EngineResult, EntryStore, PING_TIMEOUT, PutOptions,
    StoredEntry, WriteCondition,
};
use crate::engine::address::{Address, NatsBucket};
#[cfg(feature = "node")]
use crate::wire::KeyScan;
use crate::wire::limits::VALUE_BYTES_MAX;
use entries::BucketEntries;
use message::{BucketMessage, marker_headers, release_headers, removal_headers, ttl_headers};
use stream::{OpenBucket, check_answer};

/// The entries of a bucket, or those below a prefix.
pub(crate) struct Nats(BucketEntries);

impl Nats {
    pub(crate) fn new(address: Address, settings: NatsBucket, prefix: &str) -> Self {
        Self(BucketEntries {
            address,
            settings,
            prefix: prefix.into(),
            bucket: Reconnecting::new(),
            listed: Shared::default(),
        })
    }

    /// Replaces the lease of a key; returns `false` unless `token` holds it.
    async fn replace_lease(
        &self,
        key: &[u8],
        token: &[u8],
        payload: Bytes,
        headers: HeaderMap,
    ) -> EngineResult<bool> {
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_lease(&self.0.name_of(key));
        let message = bucket.last_message(&subject).await?;
        let is_own = |message: &BucketMessage| {
            message.stored == token && bucket.ttl_left_ms(message).is_some()
        };
        let Some(message) = message.filter(is_own) else { return Ok(false) };
        // Another token may hold the lease by now.
        bucket.publish(&subject, payload, headers, Some(message.sequence)).await
    }
}

impl EntryStore for Nats {
    async fn find(&self, key: &[u8]) -> EngineResult<Option<StoredEntry>> {
        let found = self.0.message(key).await?;
        Ok(found.map(|(message, ttl_left_ms)| StoredEntry { stored: message.stored, ttl_left_ms }))
    }

    async fn read(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        Ok(self.0.message(key).await?.map(|(message, _)| message.stored))
    }

    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions) -> EngineResult<bool> {
        if stored.len() > STORED_BYTES_MAX {
            return Err(EngineError::unsupported(LONG));
        }
        let ttl_headers = checked_ttl_headers(options.ttl_ms)?;
        let payload = Bytes::copy_from_slice(stored);
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_key(&self.0.name_of(key));
        match options.condition {
            WriteCondition::Always => bucket.publish(&subject, payload, ttl_headers, None).await,
            WriteCondition::IfAbsent => {
                put_if_absent(&bucket, &subject, &payload, &ttl_headers).await
            }
            WriteCondition::IfPresent => {
                self.0.replace(key, |_| Ok(Some((payload.clone(), ttl_headers.clone())))).await
            }
            WriteCondition::IfVersion(version) => {
                let by = |message: BucketMessage| {
                    let found = decode(&message.stored).ok_or_else(EngineError::foreign)?;
                    Ok((found.version == version).then(|| (payload.clone(), ttl_headers.clone())))
                };
                self.0.replace(key, by).await
            }
        }
    }

    async fn remove(&self, key: &[u8]) -> EngineResult<bool> {
        self.0.replace(key, |_| Ok(Some((Bytes::new(), removal_headers())))).await
    }

    async fn has(&self, key: &[u8]) -> EngineResult<bool> {
        Ok(self.0.message(key).await?.is_some())
    }

    async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        Ok(self.0.message(key).await?.map_or(-2, |(_, ttl_left_ms)| ttl_left_ms))
    }

    async fn extend(&self, key: &[u8], ttl_ms: Option<u64>) -> EngineResult<bool> {
        if ttl_ms == Some(0) {
            return self.remove(key).await;
        }
        let ttl_headers = checked_ttl_headers(ttl_ms)?;
        self.0.replace(key, |message| Ok(Some((message.stored.into(), ttl_headers.clone())))).await
    }

    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_lease(&self.0.name_of(key));
        let (token, ttl_headers) =
            (Bytes::copy_from_slice(token), ttl_headers(Some(ttl_ms.max(TTL_MS_MIN))));
        put_if_absent(&bucket, &subject, &token, &ttl_headers).await
    }

    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let headers = ttl_headers(Some(ttl_ms.max(TTL_MS_MIN)));
        self.replace_lease(key, token, Bytes::copy_from_slice(token), headers).await
    }

    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool> {
        // A marker replaces it, since the buckets of standard tools deny the deletion of messages.
        self.replace_lease(key, token, Bytes::new(), release_headers()).await
    }

    async fn wipe(&self, prefix: &[u8]) -> EngineResult<()> {
        let (bucket, prefix) = (self.0.bucket().await?, self.0.name_of(prefix));
        if !prefix.is_empty() {
            return self.0.remove_with_prefix(&bucket, &prefix).await;
        }
        let name = format!("STREAM.PURGE.{}", bucket.subjects.stream);
        let request = json!({ "filter": bucket.subjects.keys() });
        check_answer(&bucket.jetstream.api(&name, &request).await?, "to remove all entries", &[])?;
        // Watchers do not hear of a purge, so publish a marker.
        let subject = bucket.subjects.cleared();
        bucket.publish(&subject, Bytes::new(), marker_headers(), None).await.map(drop)
    }

    #[cfg(feature = "node")]
    async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        scan::scan(&self.0, request).await
    }

    async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        consumer::listen(&self.0, changes).await;
    }

    async fn info(&self) -> EngineResult<EngineInfo> {
        let bucket = self.0.bucket().await?;
        let found = bucket.load_info(&Value::Null).await?;
        let info = bucket.jetstream.client().server_info();
        let cluster = &found["cluster"];
        let leader = cluster["leader"].as_str().unwrap_or(&info.server_name).to_owned();
        let others = cluster["replicas"].as_array().into_iter().flatten().filter_map(|replica| {
            Some((replica["name"].as_str()?.to_owned(), replica["offline"] != true))
        });
        Ok(EngineInfo {
            name: "nats",
            version: info.version,
            servers: std::iter::once((leader, true)).chain(others).collect(),
        })
    }

    async fn is_reachable(&self) -> bool {
        let request = async { self.0.bucket().await?.load_info(&Value::Null).await };
        matches!(timeout(PING_TIMEOUT, request).await, Ok(Ok(_)))
    }

    fn limits(&self) -> EngineLimits {
        EngineLimits { ttl_ms_min: TTL_MS_MIN, stored_bytes_max: STORED_BYTES_MAX }
    }
}

/// Writes unless there is a live entry. An expired message or a marker is replaced.
async fn put_if_absent(
    bucket: &OpenBucket,
    subject: &str,
    payload: &Bytes,
    ttl_headers: &HeaderMap,
) -> EngineResult<bool> {
    let mut after = 0;
    loop {
        if bucket.publish(subject, payload.clone(), ttl_headers.clone(), Some(after)).await? {
            return Ok(true);
        }
        let message = bucket.last_message(subject).await?;
        if message.as_ref().is_some_and(|message| bucket.ttl_left_ms(message).is_some()) {
            return Ok(false);
        }
        after = message.map_or(0, |message| message.sequence);
    }
}

fn checked_ttl_headers(ttl_ms: Option<u64>) -> EngineResult<HeaderMap> {
    if ttl_ms.is_some_and(|ttl_ms| ttl_ms < TTL_MS_MIN) {
        return Err(EngineError::unsupported(SHORT));
    }
    Ok(ttl_headers(ttl_ms))
}

/// The shortest lifetime that the server accepts.
const TTL_MS_MIN: u64 = 1000;
/// Leaves space for headers in the longest message.
const STORED_BYTES_MAX: usize = VALUE_BYTES_MAX - 1024;

const SHORT: &str = "UNSUPPORTED the lifetime of entries in NATS must be 1 s at least";
const LONG: &str = "ERR the value and its header of 20 bytes are longer than 1 MiB less 1 KiB, \
    the limit of NATS";
