//! The interface of the storage behind a client: a quorum of nodes, or an engine.
//!
//! The client checks keys, encodes and decodes values, counts, and lets calls for one key share a
//! load. The backend does everything else, including the near cache.

use core::pin::Pin;
use core::time::Duration;

use super::address::NodeAddress;
use super::error::ClientError;
use super::value::Encoded;
use super::{ClientStats, NodeStatus};
use crate::cluster::Consistency;

/// The result of a call to a backend. Dropping it cancels the call; a write may still take effect.
pub(super) type Answer<'a, T> = Pin<Box<dyn Future<Output = Result<T, ClientError>> + Send + 'a>>;

/// Holds the entries.
///
/// Each call ends within its timeout, and never reports a failure as a miss. The first call
/// connects. Keys have at most `KEY_BYTES_MAX` bytes. TTLs and timeouts are whole milliseconds, at
/// least one. The backend checks the length of values.
pub(super) trait Backend: Send + Sync {
    /// Returns the value of a key. Only a read of [`Consistency::One`] may use a near copy.
    fn get<'a>(
        &'a self,
        key: &'a str,
        consistency: Consistency,
        timeout: Duration,
    ) -> Answer<'a, Option<Encoded>>;

    /// Stores a value.
    fn put<'a>(
        &'a self,
        key: &'a str,
        value: Encoded,
        ttl: Duration,
        timeout: Duration,
    ) -> Answer<'a, ()>;

    /// Removes a key; returns whether it had a live entry.
    fn delete<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, bool>;

    /// Gives an entry a new TTL; returns whether there is one.
    fn touch<'a>(&'a self, key: &'a str, ttl: Duration, timeout: Duration) -> Answer<'a, bool>;

    /// Removes all entries.
    fn clear(&self, timeout: Duration) -> Answer<'_, ()>;

    /// Returns the value of a key, or the lease to load it. Waits while another client loads it,
    /// which may take longer than `timeout`.
    fn load<'a>(&'a self, key: &'a str, timeout: Duration) -> Answer<'a, Lookup>;

    /// Fails if this TTL is known to be too long.
    fn check_ttl(&self, _ttl: Duration) -> Result<(), ClientError> {
        Ok(())
    }

    /// Waits until reads and writes can succeed.
    fn connect(&self, timeout: Duration) -> Answer<'_, ()>;

    /// Returns the nodes or servers as they are known, without asking them.
    fn nodes(&self) -> Vec<NodeStatus>;

    /// Fills in the counters of the backend: `near_hits`, and those of the coordinator.
    fn count(&self, stats: &mut ClientStats);

    /// Switches to another set of nodes.
    fn reconfigure(&self, nodes: Vec<NodeAddress>, epoch: u64) -> Result<(), ClientError>;

    /// Closes the connections. Calls in progress and later ones fail with [`ClientError::Closed`].
    fn close(&self);

    /// Waits, after `close`, until the last messages have been sent, or for a short time.
    fn drain(&self) -> Answer<'_, ()>;
}

/// The result of [`Backend::load`].
pub(super) enum Lookup {
    /// The key has a value.
    Found(Encoded),
    /// The key has no value, and this client has the lease to load it.
    Lease(Box<dyn Lease>),
}

/// The right to load a key. It is renewed while the loader runs, and released when it is dropped.
pub(super) trait Lease: Send + Sync {
    /// Stores the loaded value. Returns `false` if the key was written meanwhile.
    fn fill(&self, value: Encoded, ttl: Duration, timeout: Duration) -> Answer<'_, bool>;
}
