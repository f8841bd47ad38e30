//! Entries in a key-value bucket of NATS `JetStream`, with the same messages as `natsEngine` of the
//! npm package.
//!
//! Reads ask the stream's leader (`STREAM.MSG.GET`), since replicas may lag. Conditional writes
//! name the sequence of the key's last message (`edits.rs`). Removed entries leave a marker for a
//! minute, by which watchers learn of the removal. The guard of a load is a marker too, and its
//! ticket is its sequence.

pub(crate) mod bucket;
pub(crate) mod consumer;
pub(crate) mod direct;
pub(crate) mod edits;
pub(crate) mod message;
pub(crate) mod requests;
#[cfg(feature = "node")]
pub(crate) mod scan;
#[cfg(feature = "node")]
mod update;

use std::sync::Arc;

use async_nats::HeaderMap;
use bytes::Bytes;
use futures::future::join_all;
use serde_json::json;
use tokio::time::timeout;

use super::address::{Address, NatsBucket};
use super::changes::{ChangeFeed, OnChange};
#[cfg(feature = "node")]
use super::header::Header;
use super::header::decode;
use super::reconnect::Reconnecting;
use super::{
    EngineError, EngineInfo, EngineLimits, EngineResult, EntryStore, PING_TIMEOUT, PutOptions,
    Shared, StoredEntry, WriteCondition,
};
use crate::cluster::wire::limits::VALUE_BYTES_MAX;
#[cfg(feature = "node")]
use crate::cluster::wire::{KeyScan, Update, UpdateReply};

use bucket::{OpenBucket, check_answer};
use edits::{Draft, EditQueues, edit};
use message::{
    BucketMessage, GUARD, guard_headers, marker_headers, release_headers, removal_headers,
    ttl_headers,
};

/// The entries of a bucket, or those below a prefix.
pub(crate) struct Nats(BucketEntries);

impl Nats {
    pub(crate) fn new(address: Address, settings: NatsBucket, prefix: &str) -> Self {
        Self(BucketEntries {
            address,
            settings,
            prefix: prefix.into(),
            bucket: Reconnecting::new(),
            edits: EditQueues::default(),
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
        Ok(bucket.publish(&subject, payload, headers, Some(message.sequence)).await?.is_some())
    }

    /// Replaces the guard of a key; returns `false` unless the ticket names it.
    async fn replace_guard(
        &self,
        key: &[u8],
        ticket: &[u8],
        payload: Bytes,
        headers: HeaderMap,
    ) -> EngineResult<bool> {
        // The server takes 0 for "no message".
        let Ok(sequence @ 1..) = String::from_utf8_lossy(ticket).parse() else { return Ok(false) };
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_key(&self.0.name_of(key));
        Ok(bucket.publish(&subject, payload, headers, Some(sequence)).await?.is_some())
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

    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions<'_>) -> EngineResult<bool> {
        let PutOptions { ttl_ms, condition } = options;
        check_limits(stored.len(), ttl_ms)?;
        let (payload, headers) = (Bytes::copy_from_slice(stored), ttl_headers(ttl_ms));
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_key(&self.0.name_of(key));
        // A write that did not join the edits under way would make them start again.
        let is_edited = self.0.edits.lock().contains_key(&subject);
        let (may_create, version) = match condition {
            WriteCondition::Always if !is_edited => {
                return Ok(bucket.publish(&subject, payload, headers, None).await?.is_some());
            }
            WriteCondition::IfAbsent => {
                return Ok(put_if_absent(&bucket, &subject, &payload, &headers).await?.is_some());
            }
            WriteCondition::IfGuarded(ticket) => {
                return self.replace_guard(key, ticket, payload, headers).await;
            }
            WriteCondition::Always => (true, None),
            WriteCondition::IfPresent => (false, None),
            WriteCondition::IfVersion(version) => (false, Some(version)),
        };
        let replace = move |draft: &mut Draft| {
            let is_met = match (&draft.entry, version) {
                (Some((former, _)), Some(version)) => {
                    decode(former).ok_or_else(EngineError::foreign)?.version == version
                }
                (former, _) => may_create || former.is_some(),
            };
            if is_met {
                draft.set(Some((payload.clone(), draft.deadline_ms(ttl_ms))));
            }
            Ok(is_met)
        };
        self.0.edit(key, replace).await
    }

    #[cfg(feature = "node")]
    async fn update(&self, update: &Update<'_>, header: Header) -> EngineResult<UpdateReply> {
        update::run(&self.0, update, header).await
    }

    async fn remove(&self, key: &[u8]) -> EngineResult<bool> {
        self.0.edit(key, |draft| Ok(draft.set(None))).await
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
        check_limits(0, ttl_ms)?;
        let extend = move |draft: &mut Draft| {
            let Some((stored, _)) = draft.entry.clone() else { return Ok(false) };
            Ok(draft.set(Some((stored, draft.deadline_ms(ttl_ms)))))
        };
        self.0.edit(key, extend).await
    }

    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_lease(&self.0.name_of(key));
        let (token, ttl_headers) =
            (Bytes::copy_from_slice(token), ttl_headers(Some(ttl_ms.max(TTL_MS_MIN))));
        Ok(put_if_absent(&bucket, &subject, &token, &ttl_headers).await?.is_some())
    }

    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        let headers = ttl_headers(Some(ttl_ms.max(TTL_MS_MIN)));
        self.replace_lease(key, token, Bytes::copy_from_slice(token), headers).await
    }

    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool> {
        // A marker replaces it, since the buckets of standard tools deny the deletion of messages.
        self.replace_lease(key, token, Bytes::new(), release_headers()).await
    }

    async fn guard(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        let bucket = self.0.bucket().await?;
        let subject = bucket.subjects.of_key(&self.0.name_of(key));
        let sequence = put_if_absent(&bucket, &subject, &Bytes::new(), &guard_headers()).await?;
        Ok(sequence.map(|sequence| sequence.to_string().into()))
    }

    async fn unguard(&self, key: &[u8], ticket: &[u8]) -> EngineResult<bool> {
        self.replace_guard(key, ticket, Bytes::new(), release_headers()).await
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
        let found = bucket.load_info().await?;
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
        let request = async { self.0.bucket().await?.load_info().await };
        matches!(timeout(PING_TIMEOUT, request).await, Ok(Ok(_)))
    }

    fn limits(&self) -> EngineLimits {
        EngineLimits { ttl_ms_min: TTL_MS_MIN, stored_bytes_max: STORED_BYTES_MAX }
    }
}

/// Writes unless there is a live entry, and returns the sequence. An expired message or a marker is
/// replaced, but no guard by another: loads share it.
async fn put_if_absent(
    bucket: &OpenBucket,
    subject: &str,
    payload: &Bytes,
    headers: &HeaderMap,
) -> EngineResult<Option<u64>> {
    let mut after = 0;
    loop {
        let sequence =
            bucket.publish(subject, payload.clone(), headers.clone(), Some(after)).await?;
        if sequence.is_some() {
            return Ok(sequence);
        }
        after = match bucket.last_message(subject).await? {
            Some(last) if bucket.ttl_left_ms(&last).is_some() => return Ok(None),
            Some(last) if last.is_guard && headers.get(GUARD).is_some() => {
                return Ok(Some(last.sequence));
            }
            last => last.map_or(0, |last| last.sequence),
        };
    }
}

/// Refuses a stored value of this length, or a new lifetime, if NATS does not take it.
fn check_limits(bytes: usize, ttl_ms: Option<u64>) -> EngineResult<()> {
    if bytes > STORED_BYTES_MAX {
        return Err(EngineError::unsupported(LONG));
    }
    if ttl_ms.is_some_and(|ttl_ms| ttl_ms < TTL_MS_MIN) {
        return Err(EngineError::unsupported(SHORT));
    }
    Ok(())
}

/// The shortest lifetime that the server accepts.
const TTL_MS_MIN: u64 = 1000;
/// Leaves space for headers in the longest message.
const STORED_BYTES_MAX: usize = VALUE_BYTES_MAX - 1024;

const SHORT: &str = "UNSUPPORTED the lifetime of entries in NATS must be 1 s at least";
const LONG: &str = "ERR the value and its header of 20 bytes are longer than 1 MiB less 1 KiB, \
    the limit of NATS";

/// A connection to a bucket, opened when it is needed.
pub(crate) struct BucketEntries {
    pub(crate) address: Address,
    pub(crate) settings: NatsBucket,
    /// The prefix of all keys; empty if the bucket has no other users.
    pub(crate) prefix: Vec<u8>,
    pub(crate) bucket: Reconnecting<Arc<OpenBucket>, EngineError>,
    pub(crate) edits: EditQueues,
    /// The keys of the scan under way.
    pub(crate) listed: Shared<Option<KeyListing>>,
}

/// Keys with their hashes, sorted.
pub(crate) type KeyListing = Arc<[(u64, Vec<u8>)]>;

impl BucketEntries {
    /// Returns the open bucket. Opens it again if it is no longer usable.
    pub(crate) async fn bucket(&self) -> EngineResult<Arc<OpenBucket>> {
        let open = || {
            let (address, settings) = (self.address.clone(), self.settings.clone());
            async move { OpenBucket::open(&address, &settings).await.map(Arc::new) }
        };
        self.bucket.get(|bucket| bucket.is_usable(), open).await
    }

    pub(crate) fn name_of(&self, key: &[u8]) -> Vec<u8> {
        [&self.prefix, key].concat()
    }

    /// Returns the live message of a key and its remaining lifetime.
    pub(crate) async fn message(&self, key: &[u8]) -> EngineResult<Option<(BucketMessage, i64)>> {
        let bucket = self.bucket().await?;
        let message = bucket.last_message(&bucket.subjects.of_key(&self.name_of(key))).await?;
        Ok(message.and_then(|message| {
            bucket.ttl_left_ms(&message).map(|ttl_left_ms| (message, ttl_left_ms))
        }))
    }

    /// Changes a key atomically, depending on what it holds.
    pub(crate) async fn edit<T: Send + 'static>(
        &self,
        key: &[u8],
        change: impl Fn(&mut Draft) -> EngineResult<T> + Send + 'static,
    ) -> EngineResult<T> {
        let bucket = self.bucket().await?;
        edit(&self.edits, bucket.subjects.of_key(&self.name_of(key)), bucket, change).await
    }

    /// Removes each key below a prefix, so that watchers hear of it.
    pub(crate) async fn remove_with_prefix(
        &self,
        bucket: &OpenBucket,
        prefix: &[u8],
    ) -> EngineResult<()> {
        for some in bucket.names_with_prefix(prefix).await?.chunks(AT_ONCE) {
            let removals = some.iter().map(async |name| {
                let subject = bucket.subjects.of_key(name);
                bucket.publish(&subject, Bytes::new(), removal_headers(), None).await
            });
            join_all(removals).await.into_iter().collect::<Result<Vec<_>, _>>()?;
        }
        Ok(())
    }
}

/// The number of parallel requests.
pub(crate) const AT_ONCE: usize = 64;
