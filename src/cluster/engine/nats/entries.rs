//! Access to the entries of a bucket, shared by calls, scans and the consumer.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::join_all;

use super::edits::{Draft, EditQueues, edit};
use super::message::{BucketMessage, removal_headers};
use super::stream::OpenBucket;
use crate::cluster::engine::address::{Address, NatsBucket};
use crate::cluster::engine::reconnect::Reconnecting;
use crate::cluster::engine::shared::Shared;
use crate::cluster::engine::store::{EngineError, EngineResult};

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
