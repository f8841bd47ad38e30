//! What a client tells about itself and its nodes.

use core::time::Duration;

use crate::cluster::NodeState;

/// What a [`Client`](super::Client) and its clones have counted since it was built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct ClientStats {
    /// Reads that returned a value, also from the near cache.
    pub hits: u64,
    /// Reads that found none, and calls of `get_with` that waited for a loader of this client.
    pub misses: u64,
    /// Hits that asked no node.
    pub near_hits: u64,
    /// Calls of `get_with` that got the result of another one's loader.
    pub coalesced: u64,
    /// Loaders that were started.
    pub loads: u64,
    /// Loaders that returned an error.
    pub load_errors: u64,
    /// Loaded values that were returned but not stored.
    pub unstored: u64,
    /// Records sent to replicas with an older version.
    pub repairs: u64,
    /// Writes kept for a replica that missed them.
    pub hints: u64,
    /// Reads sent to another replica because one was slower than usual.
    pub hedges: u64,
    /// Reads sent to another replica because one failed or was silent.
    pub failovers: u64,
}

impl ClientStats {
    /// Returns the share of hits among reads, from 0 to 1; 0 before the first read.
    pub fn hit_rate(&self) -> f64 {
        self.hits as f64 / (self.hits + self.misses).max(1) as f64
    }
}

/// A node, or a server of an engine, as a client last saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The id of the node, or the address of the server.
    pub id: String,
    /// Whether it answers.
    pub state: NodeState,
    /// The smoothed response time; zero before the first answer.
    pub round_trip: Duration,
}
