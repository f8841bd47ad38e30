//! The calls of a client as calls of an engine's store, as
//! `src/ts/cluster/engines/backend.ts` makes them.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{OptionFuture, join};
use tokio::time::Instant;

use super::connection::EngineConnection;
use super::lease::{LOAD_MAX, Load, Loads, pause};
use super::near::{DropCopy, NearCopies};
use crate::cluster::Consistency;
use crate::cluster::client::address::NodeAddress;
use crate::cluster::client::backend::{Answer, Backend, Lease, Lookup};
use crate::cluster::client::error::ClientError;
use crate::cluster::client::status::{ClientStats, NodeStatus};
use crate::cluster::client::value::{Encoded, ValueError};
use crate::cluster::engine::address::Address;
use crate::cluster::engine::any::AnyStore;
use crate::cluster::engine::header::{self, FORMAT, HEADER_BYTES, VersionGenerator};
use crate::cluster::engine::shared::Shared;
use crate::cluster::engine::store::{
    EngineLimits, EngineResult, EntryStore, PutOptions, WriteCondition,
};

/// An engine as the backend of a client.
pub(super) struct EngineBackend(Arc<Entries>);

/// What a backend shares with its leases.
struct Entries {
    connection: Arc<EngineConnection>,
    loads: Arc<Loads>,
    limits: EngineLimits,
    versions: Shared<VersionGenerator>,
}

/// The right to load a key.
struct EngineLease {
    entries: Arc<Entries>,
    load: Load,
}

impl EngineBackend {
    pub(super) fn new(address: &Address, store: AnyStore, near: Option<NearCopies>) -> Self {
        let limits = store.limits();
        Self(Arc::new(Entries {
            connection: Arc::new(EngineConnection::new(address, store, near)),
            loads: Arc::new(Loads::new()),
            limits,
            versions: Shared::default(),
        }))
    }

    fn unsupported(&self, what: &str) -> ClientError {
        ClientError::Unsupported(format!("the engine '{}' {what}", self.0.connection.name))
    }
}

impl Backend for EngineBackend {
    fn get<'a>(
        &'a self,
        key: &'a str,
        consistency: Consistency,
        timeout: Duration,
    ) -> Answer<'a, Option<Encoded>> {
        match (consistency, &self.0.connection.near) {
            (Consistency::All, _) => {
                Box::pin(async { Err(self.unsupported("has no Consistency::All; leave it out")) })
            }
            (Consistency::One, Some(near)) => Box::pin(async move {
                if self.0.connection.is_closed() {
                    return Err(ClientError::Closed);
                }
                match near.get(key) {
                    Some(copy) => Ok(Some(copy)),
                    // The future is large and would be part of every hit.
                    None => Box::pin(self.0.read_and_keep(near, key, timeout)).await,
                }
            }),
            _ => Box::pin(self.0.read(key, timeout)),
        }
    }

    fn put<'a>(
        &'a self,
        key: &'a str,
        value: Encoded,
        ttl: Duration,
        timeout: Duration,
    ) -> Answer<'a, ()> {
        Box::pin(async move {
            let (stored, ttl_ms) = self.0.prepare(value, ttl)?;
            let options = PutOptions { ttl_ms, condition: WriteCondition::Always };
            let store = self.0.connection.store()?;
            let put = || store.put(key.as_bytes(), &stored, options);
            self.0.write(Some(key), timeout, put).await.map(drop)
        })
    }

    fn delete<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            let store = self.0.connection.store()?;
            self.0.write(Some(key), timeout, || store.remove(key.as_bytes())).await
        })
    }

    fn touch<'a>(&'a self, key: &'a str, ttl: Duration, timeout: Duration) -> Answer<'a, bool> {
        Box::pin(async move {
            let (ttl_ms, store) = (self.0.checked_ttl(ttl)?, self.0.connection.store()?);
            let _copy = self.0.drop_copy(Some(key));
            self.0.connection.call(timeout, || store.extend(key.as_bytes(), ttl_ms)).await
        })
    }

    fn clear(&self, timeout: Duration) -> Answer<'_, ()> {
        Box::pin(async move {
            let store = self.0.connection.store()?;
            self.0.write(None, timeout, || store.wipe(b"")).await
        })
    }

    fn load<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, Lookup> {
        Box::pin(async move {
            let (entries, start) = (&self.0, Instant::now());
            loop {
                if let Some(found) = entries.read(key, timeout).await? {
                    return Ok(Lookup::Found(found));
                }
                let mut load = Load::new(&entries.connection, &entries.loads, key);
                let (may_load, may_store) = match load.claim(timeout).await {
                    // An engine that is full or read-only still has values, but no leases.
                    Err(ClientError::Engine(_)) => (true, false),
                    is_granted => (is_granted? || start.elapsed() > LOAD_MAX, true),
                };
                if may_load {
                    let guard = OptionFuture::from(may_store.then(|| load.guard(timeout)));
                    // Between the read and the lease another client may have stored a value.
                    return Ok(match join(entries.read(key, timeout), guard).await.0? {
                        Some(found) => Lookup::Found(found),
                        None => {
                            Lookup::Lease(Box::new(EngineLease { entries: entries.clone(), load }))
                        }
                    });
                }
                pause(&entries.connection, start.elapsed()).await?;
            }
        })
    }

    fn connect(&self, timeout: Duration) -> Answer<'_, ()> {
        Box::pin(self.0.connection.connect(timeout))
    }

    fn nodes(&self) -> Vec<NodeStatus> {
        self.0.connection.servers()
    }

    fn count(&self, stats: &mut ClientStats) {
        stats.near_hits = self.0.connection.near.as_ref().map_or(0, NearCopies::hits);
    }

    fn reconfigure(&self, _nodes: Vec<NodeAddress>, _epoch: u64) -> Result<(), ClientError> {
        if self.0.connection.is_closed() {
            return Err(ClientError::Closed);
        }
        Err(self.unsupported("finds its servers itself; build a new client for another address"))
    }

    fn close(&self) -> Answer<'_, ()> {
        self.0.connection.close();
        Box::pin(async {
            self.0.loads.returned().await;
            Ok(())
        })
    }
}

impl Drop for EngineBackend {
    fn drop(&mut self) {
        self.0.connection.close();
    }
}

impl Lease for EngineLease {
    fn fill(&self, value: Encoded, ttl: Duration, timeout: Duration) -> Answer<'_, bool> {
        Box::pin(async move {
            let Self { entries, load } = self;
            let (stored, ttl_ms) = entries.prepare(value, ttl)?;
            let _copy = entries.drop_copy(Some(&load.key));
            load.fill(&stored, ttl_ms, timeout).await
        })
    }
}

impl Entries {
    async fn read(&self, key: &str, limit: Duration) -> Result<Option<Encoded>, ClientError> {
        let store = self.connection.store()?;
        let stored = self.connection.call(limit, || store.read(key.as_bytes())).await?;
        stored.map(|stored| decode(key, stored)).transpose()
    }

    /// Reads a value with its lifetime, and keeps a near copy unless it has changed meanwhile.
    async fn read_and_keep(
        &self,
        near: &NearCopies,
        key: &str,
        limit: Duration,
    ) -> Result<Option<Encoded>, ClientError> {
        let store = self.connection.store()?;
        let Some(read) = near.begin_read(key) else { return self.read(key, limit).await };
        let found = self.connection.call(limit, || store.find(key.as_bytes())).await?;
        let Some(found) = found else { return Ok(None) };
        let value = decode(key, found.stored)?;
        let ttl = u64::try_from(found.ttl_left_ms).map_or(Duration::MAX, Duration::from_millis);
        near.keep(&read, key, &value, ttl);
        Ok(Some(value))
    }

    /// Writes a key, or all: what loaders of this client have begun to load is then not stored.
    async fn write<T, F: Future<Output = EngineResult<T>>>(
        &self,
        key: Option<&str>,
        limit: Duration,
        write: impl Fn() -> F,
    ) -> Result<T, ClientError> {
        let _copy = self.drop_copy(key);
        self.loads.void(key);
        self.connection.call(limit, write).await
    }

    /// Drops the near copy of a key, or all, when a write ends, however it ends.
    fn drop_copy<'a>(&'a self, key: Option<&'a str>) -> Option<DropCopy<'a>> {
        self.connection.near.as_ref().map(|near| DropCopy { near, key })
    }

    /// Checks a value and its TTL, and adds the header.
    fn prepare(
        &self,
        value: Encoded,
        ttl: Duration,
    ) -> Result<(Vec<u8>, Option<u64>), ClientError> {
        let Encoded { mut bytes, flags } = value;
        let limit = self.limits.stored_bytes_max - HEADER_BYTES;
        if bytes.len() > limit {
            return Err(ClientError::ValueTooLarge { bytes: bytes.len(), limit });
        }
        let ttl_ms = self.checked_ttl(ttl)?;
        let header = self.versions.lock().header(flags as u8);
        bytes.splice(..0, header);
        Ok((bytes, ttl_ms))
    }

    /// Returns a TTL in milliseconds; `None` for one that is too long to count, which is forever.
    fn checked_ttl(&self, ttl: Duration) -> Result<Option<u64>, ClientError> {
        let (ttl_ms, ttl_ms_min) = (ttl.as_millis(), self.limits.ttl_ms_min);
        if ttl_ms < ttl_ms_min.into() {
            return Err(ClientError::invalid(format!(
                "the TTL is {ttl_ms} ms; '{}' keeps entries {ttl_ms_min} ms at least",
                self.connection.name
            )));
        }
        Ok((ttl_ms < 1 << 53).then_some(ttl_ms as u64))
    }
}

/// Removes the header of a stored value.
fn decode(key: &str, mut stored: Vec<u8>) -> Result<Encoded, ClientError> {
    let Some(flags) = header::decode(&stored).map(|envelope| envelope.flags.into()) else {
        let error = match header::newer_version(&stored) {
            Some(version) => ValueError::reading(
                &format!("its format is version {version}, and this client reads version {FORMAT}"),
                "update tidecache, or give the cache a bucket or prefix of its own",
            ),
            None => ValueError::reading(
                "another program wrote it",
                "delete the key, or give the cache a bucket or prefix of its own",
            ),
        };
        return Err(ClientError::Value { key: key.into(), error });
    };
    stored.drain(..HEADER_BYTES);
    Ok(Encoded { bytes: stored, flags })
}
