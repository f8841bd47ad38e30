//! The state of a host that shares the keys of a node with others.

use alloc::vec::Vec;
use std::sync::{Arc, Mutex};

use super::agreement::Agreement;
use super::outbox::Invalidation;
use crate::index::{HashKey, hash};

/// The number of a host, and the distribution of keys over the hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardPlacement {
    /// The number of this host, from 0.
    pub at: usize,
    /// The number of hosts.
    pub hosts: usize,
    /// The hash key that assigns keys to hosts. It must differ from the hash key of the hosts'
    /// tables, in which the keys of a host would otherwise be unevenly distributed.
    pub hash_key: HashKey,
}

impl ShardPlacement {
    /// Returns the host that continues a `SCAN`; 0 if it does not exist.
    pub const fn of_cursor(&self, cursor: u64) -> usize {
        let at = (cursor % HOSTS_MAX) as usize;
        if at < self.hosts { at } else { 0 }
    }

    /// Returns the index at which this host continues a `SCAN`. `None` for an unknown cursor, or
    /// one from a node with more threads, which ends the scan.
    pub(super) fn index_of(&self, cursor: u64) -> Option<usize> {
        let index = usize::try_from(cursor / HOSTS_MAX).unwrap_or(usize::MAX);
        (cursor % HOSTS_MAX == self.at as u64).then_some(index)
    }

    /// Returns the cursor for `index`. Index 0 continues with the next host, or ends the scan.
    pub(super) const fn cursor_at(&self, index: usize) -> u64 {
        if index == 0 {
            ((self.at + 1) % self.hosts) as u64
        } else {
            index as u64 * HOSTS_MAX + self.at as u64
        }
    }

    /// Returns the host of a key.
    pub fn of_key(&self, key: &[u8]) -> usize {
        ((u128::from(hash(self.hash_key, key)) * self.hosts as u128) >> 64) as usize
    }
}

#[derive(Debug)]
pub(super) struct Shard {
    pub(super) place: ShardPlacement,
    pub(super) has_remote_subscribers: bool,
    pub(super) changes: Invalidations,
    /// The agreement on nodes that all hosts share.
    pub(super) agreement: Option<Arc<Mutex<Agreement>>>,
}

impl Default for Shard {
    /// Returns the state of a host that has all keys.
    fn default() -> Self {
        let place = ShardPlacement { at: 0, hosts: 1, hash_key: [0; 2] };
        let changes = Invalidations::default();
        Self { place, has_remote_subscribers: false, changes, agreement: None }
    }
}

impl Shard {
    /// Returns the number of the session that was opened as the `opened`th.
    pub(super) const fn number(&self, opened: u64) -> u64 {
        (opened - 1) * self.place.hosts as u64 + self.place.at as u64 + 1
    }
}

/// Changes for the subscribers of other hosts, each with the number of the session that made it.
#[derive(Debug, Clone, Default)]
pub struct Invalidations(pub(super) Vec<(u64, Invalidation)>);

impl Invalidations {
    /// Returns the number of changes.
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no changes.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The maximum number of hosts. A cursor of `SCAN` is an index in the table of a host times this,
/// plus the number of the host.
const HOSTS_MAX: u64 = 64;
