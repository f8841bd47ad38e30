//! The engine that an address names.

use super::address::{Address, EngineKind};
use super::changes::{ChangeFeed, OnChange};
#[cfg(any(feature = "nats", feature = "node"))]
use super::nats::Nats;
#[cfg(any(feature = "redis", feature = "node"))]
use super::redis::Redis;
use super::store::{EngineInfo, EngineLimits, EngineResult, EntryStore, PutOptions, StoredEntry};
#[cfg(feature = "node")]
use crate::cluster::engine::header::Header;
use crate::cluster::wire::{KeyScan, Update, UpdateReply};

/// One of the engines that were compiled. It is `Send` and `Sync`, and so are its futures.
pub(crate) enum AnyStore {
    #[cfg(any(feature = "redis", feature = "node"))]
    Redis(Box<Redis>),
    #[cfg(any(feature = "nats", feature = "node"))]
    Nats(Box<Nats>),
}

impl AnyStore {
    /// Returns a store that connects when it is first used; `None` if its engine was not compiled.
    #[allow(clippy::unnecessary_wraps, reason = "it depends on the features")]
    pub(crate) fn new(address: Address, prefix: &str) -> Option<Self> {
        match address.kind.clone() {
            #[cfg(any(feature = "redis", feature = "node"))]
            EngineKind::Redis(topology) => {
                Some(Self::Redis(Box::new(Redis::new(address, topology, prefix))))
            }
            #[cfg(not(any(feature = "redis", feature = "node")))]
            EngineKind::Redis(_) => None,
            #[cfg(any(feature = "nats", feature = "node"))]
            EngineKind::Nats(bucket) => {
                Some(Self::Nats(Box::new(Nats::new(address, bucket, prefix))))
            }
            #[cfg(not(any(feature = "nats", feature = "node")))]
            EngineKind::Nats(_) => None,
        }
    }
}

/// Evaluates `$call` with the engine's own store as `$store`.
macro_rules! with {
    ($any:expr, $store:ident => $call:expr) => {
        match $any {
            #[cfg(any(feature = "redis", feature = "node"))]
            AnyStore::Redis($store) => $call,
            #[cfg(any(feature = "nats", feature = "node"))]
            AnyStore::Nats($store) => $call,
        }
    };
}

impl EntryStore for AnyStore {
    async fn find(&self, key: &[u8]) -> EngineResult<Option<StoredEntry>> {
        with!(self, store => store.find(key).await)
    }

    async fn read(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        with!(self, store => store.read(key).await)
    }

    async fn put(&self, key: &[u8], stored: &[u8], options: PutOptions<'_>) -> EngineResult<bool> {
        with!(self, store => store.put(key, stored, options).await)
    }

    #[cfg(feature = "node")]
    async fn update(&self, update: &Update<'_>, header: Header) -> EngineResult<UpdateReply> {
        with!(self, store => store.update(update, header).await)
    }

    async fn remove(&self, key: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.remove(key).await)
    }

    async fn has(&self, key: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.has(key).await)
    }

    async fn left(&self, key: &[u8]) -> EngineResult<i64> {
        with!(self, store => store.left(key).await)
    }

    async fn extend(&self, key: &[u8], ttl_ms: Option<u64>) -> EngineResult<bool> {
        with!(self, store => store.extend(key, ttl_ms).await)
    }

    async fn claim(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        with!(self, store => store.claim(key, token, ttl_ms).await)
    }

    async fn renew(&self, key: &[u8], token: &[u8], ttl_ms: u64) -> EngineResult<bool> {
        with!(self, store => store.renew(key, token, ttl_ms).await)
    }

    async fn release(&self, key: &[u8], token: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.release(key, token).await)
    }

    async fn guard(&self, key: &[u8]) -> EngineResult<Option<Vec<u8>>> {
        with!(self, store => store.guard(key).await)
    }

    async fn unguard(&self, key: &[u8], ticket: &[u8]) -> EngineResult<bool> {
        with!(self, store => store.unguard(key, ticket).await)
    }

    async fn wipe(&self, prefix: &[u8]) -> EngineResult<()> {
        with!(self, store => store.wipe(prefix).await)
    }

    #[cfg(feature = "node")]
    async fn scan(&self, request: KeyScan<'_>) -> EngineResult<(u64, Vec<Vec<u8>>)> {
        with!(self, store => store.scan(request).await)
    }

    async fn watch(&self, changes: &ChangeFeed<impl OnChange>) {
        with!(self, store => store.watch(changes).await);
    }

    async fn info(&self) -> EngineResult<EngineInfo> {
        with!(self, store => store.info().await)
    }

    async fn is_reachable(&self) -> bool {
        with!(self, store => store.is_reachable().await)
    }

    fn limits(&self) -> EngineLimits {
        with!(self, store => store.limits())
    }
}
