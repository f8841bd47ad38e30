//! The index from tags to the hashes of keys.
//!
//! An entry has a bit that says whether it has tags, so inserts without tags do not lock the index.
//! Evicted and expired keys stay in it until it has doubled, and are then pruned.

use alloc::boxed::Box;
use alloc::vec::Vec;
use std::collections::{HashMap, HashSet};

use crate::local::invalidations::InvalidationLog;

use super::primitives::atomic::AtomicU64;
use super::primitives::atomic::Ordering::{Acquire, Release};
use super::primitives::{Mutex, MutexGuard, lock};

/// The hashes of the keys by tag, and the tags by hash.
#[derive(Debug, Default)]
pub(super) struct Tags {
    index: Mutex<Index>,
    /// The epoch of [`Index::invalidations`], which a load reads without the lock.
    epoch: AtomicU64,
}

#[derive(Debug, Default)]
pub(super) struct Index {
    hashes: HashMap<Box<str>, HashSet<u64>>,
    tags: HashMap<u64, Vec<Box<str>>>,
    /// The number of keys above which the index is pruned.
    limit: usize,
    invalidations: InvalidationLog,
}

/// An index with at most this many keys is not pruned.
const PRUNE_MIN: usize = 1024;

impl Tags {
    /// Locks the index. The caller must hold no set.
    pub(super) fn lock(&self) -> MutexGuard<'_, Index> {
        lock(&self.index)
    }

    /// Returns the current epoch, which a load records for [`Index::is_unchanged_since`].
    #[inline]
    pub(super) fn epoch(&self) -> u64 {
        self.epoch.load(Acquire)
    }

    /// Removes a tag and returns the hashes of the keys that had it. Loads that are running now
    /// cannot store an entry with it.
    pub(super) fn invalidate(&self, index: &mut Index, tag: &str) -> Vec<u64> {
        index.invalidations.record(tag);
        self.epoch.store(index.invalidations.epoch(), Release);
        let hashes: Vec<u64> = index.hashes.get(tag).into_iter().flatten().copied().collect();
        for &hash in &hashes {
            index.forget(hash);
        }
        hashes
    }
}

impl Index {
    /// Replaces the tags of the key with `hash`. If `is_shared` says that another key has the same
    /// hash, both keys get the tags of both.
    pub(super) fn set(&mut self, hash: u64, tags: &[&str], is_shared: impl FnOnce() -> bool) {
        if self.tags.contains_key(&hash) && !is_shared() {
            self.forget(hash);
        }
        for &tag in tags {
            if let Some(hashes) = self.hashes.get_mut(tag) {
                hashes.insert(hash);
            } else {
                self.hashes.insert(tag.into(), HashSet::from([hash]));
            }
        }
        self.tags.entry(hash).or_default().extend(tags.iter().map(|&tag| Box::from(tag)));
    }

    /// Whether certainly none of `tags` was invalidated after `epoch`.
    pub(super) fn is_unchanged_since(&self, epoch: u64, tags: &[&str]) -> bool {
        tags.iter().all(|tag| self.invalidations.is_unchanged_since(epoch, tag))
    }

    fn forget(&mut self, hash: u64) {
        for tag in self.tags.remove(&hash).unwrap_or_default() {
            if let Some(hashes) = self.hashes.get_mut(&tag) {
                hashes.remove(&hash);
                if hashes.is_empty() {
                    self.hashes.remove(&tag);
                }
            }
        }
    }

    /// Removes the keys that are no longer cached, if the index has doubled since the last time.
    pub(super) fn prune(&mut self, is_held: impl Fn(u64) -> bool) {
        if self.tags.len() <= self.limit.max(PRUNE_MIN) {
            return;
        }
        let gone: Vec<u64> = self.tags.keys().copied().filter(|&hash| !is_held(hash)).collect();
        for hash in gone {
            self.forget(hash);
        }
        self.limit = 2 * self.tags.len();
    }
}
