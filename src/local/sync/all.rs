//! The calls that concern all entries.

use alloc::vec::{self, Vec};
use core::hash::{BuildHasher, Hash};
use core::time::Duration;

use crate::local::store::{ConfigError, RemovalReason, Stats};
use crate::time::Instant;

use super::cache::Cache;
use super::inner::{Inner, fingerprint};
use super::insert::SAMPLE_MIN;
use super::primitives::atomic::Ordering::Relaxed;
use super::primitives::thread;
use super::removals::Removals;
use super::set::Counts;
use super::table::Walk;

impl<K: Hash + Eq, V: Clone, S: BuildHasher> Cache<K, V, S> {
    /// Keeps the entries for which `keep` returns true. It runs while a few entries are locked, and
    /// must not use the cache. O(n).
    pub fn retain(&self, mut keep: impl FnMut(&K, &V) -> bool) {
        self.0.remove_all(Some(RemovalReason::Deleted), |key, value| !keep(key, value));
    }

    /// Removes all entries. O(n).
    pub fn clear(&self) {
        self.0.remove_all(Some(RemovalReason::Cleared), |_, _| true);
    }

    /// Frees the memory of all dead entries. Gets and inserts do so step by step; a cache that
    /// nobody uses needs this call. O(1) until a deadline has come, then O(n).
    ///
    /// Returns for how long there will be nothing to free, [`Duration::MAX`] if nothing can die.
    pub fn sweep(&self) -> Duration {
        let inner = &*self.0;
        let cutoff = inner.cutoff(inner.time.now());
        if inner.sweeper.earliest() <= cutoff {
            let pass = inner.sweeper.begin_pass();
            let earliest = inner.remove_all(None, |_, _| false);
            if let Some(pass) = pass {
                pass.end(earliest);
            }
        }
        match inner.sweeper.earliest() {
            Instant::NEVER => Duration::MAX,
            earliest => earliest.saturating_since(cutoff),
        }
    }

    /// Holds `value` for `key` with tags, by which [`Cache::invalidate_tag`] finds it; otherwise as
    /// [`Cache::insert_with_ttl`]. The entry loses the tags of an older value.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// let cache = tidecache::sync::Cache::new(100);
    /// cache.insert_tagged("/users/1", "Ada", Duration::from_secs(60), &["users"]);
    /// assert_eq!(cache.invalidate_tag("users"), 1);
    /// assert_eq!(cache.get("/users/1"), None);
    /// ```
    pub fn insert_tagged(&self, key: K, value: V, ttl: Duration, tags: &[&str]) -> bool {
        self.0.insert(key, value, Some(ttl), tags)
    }

    /// Removes the entries that have this tag, and returns how many there were. O(their number).
    pub fn invalidate_tag(&self, tag: &str) -> usize {
        let inner = &*self.0;
        let mut removals = Removals::new();
        let mut index = inner.tags.lock();
        let hashes = inner.tags.invalidate(&mut index, tag);
        let removed = hashes.iter().map(|&hash| inner.remove_tagged(hash, &mut removals)).sum();
        drop(index);
        inner.notify(removals);
        removed
    }

    /// Returns the living entries in no particular order, cloned a few at a time: what is inserted
    /// or removed meanwhile may be among them or not, all others are, once. No use, no count. The
    /// cache's index does not grow while an iterator lives: drop it before you insert very many.
    pub fn iter(&self) -> Iter<'_, K, V, S>
    where
        K: Clone,
    {
        Iter { inner: &self.0, walk: self.0.table.walk(), batch: Vec::new().into_iter() }
    }

    /// Changes how many entries may be held; others leave until that fits. With zero the cache
    /// holds nothing.
    ///
    /// # Errors
    ///
    /// None: every number is accepted.
    pub fn resize(&self, max_entries: usize) -> Result<(), ConfigError> {
        self.0.limits.set_entries_max(max_entries);
        self.0.shrink();
        Ok(())
    }

    /// Changes how much weight may be held; entries leave until that fits.
    ///
    /// # Errors
    ///
    /// [`ConfigError::NoWeigher`] in a cache without a weigher.
    pub fn resize_weight(&self, max_weight: u64) -> Result<(), ConfigError> {
        if self.0.weigher.is_none() {
            return Err(ConfigError::NoWeigher);
        }
        self.0.limits.set_weight_max(max_weight);
        self.0.shrink();
        Ok(())
    }
}

impl<K, V, S> Cache<K, V, S> {
    /// Returns the counters. O(n), though only one look for a dozen entries.
    pub fn stats(&self) -> Stats {
        let expirations = self.0.expirations.load(Relaxed);
        let mut stats = Stats { expirations, ..Stats::default() };
        self.0.table.for_each(|set| {
            stats.hits += set.counts.hits;
            stats.misses += set.counts.misses;
            stats.evictions += set.counts.evictions;
        });
        stats
    }

    /// Sets the counters back to zero. O(n), as [`Cache::stats`].
    pub fn reset_stats(&self) {
        self.0.expirations.store(0, Relaxed);
        self.0.table.for_each(|set| set.counts = Counts::default());
    }

    /// Returns how many bytes of memory the cache takes; what keys and values point to is theirs.
    /// O(n), as [`Cache::stats`].
    pub fn bytes(&self) -> usize {
        let mut bytes = self.0.table.bytes();
        self.0.table.for_each(|set| bytes += set.bytes());
        bytes
    }
}

impl<K: Hash + Eq, V, S: BuildHasher> Inner<K, V, S> {
    /// Removes the expired entries. With a `reason` it also removes those that `should_remove` names, and
    /// voids the loads. Returns a moment not later than the first deadline of those that stay.
    fn remove_all(
        &self,
        reason: Option<RemovalReason>,
        mut should_remove: impl FnMut(&K, &V) -> bool,
    ) -> Instant {
        let (cutoff, mut earliest) = (self.cutoff(self.time.now()), Instant::NEVER);
        let mut walk = self.table.walk();
        while let Some(mut set) = walk.next(&|key| self.hash(key)) {
            let mut removals = Removals::new();
            self.remove_where(&mut set, &mut removals, |slot| {
                if slot.deadline() <= cutoff {
                    return Some(RemovalReason::Expired);
                }
                reason.filter(|_| should_remove(&slot.key, &slot.value))
            });
            if reason.is_some() {
                let removed = || removals.iter().filter(|(_, why)| Some(*why) == reason);
                set.loads.void_all(|key| {
                    reason == Some(RemovalReason::Cleared)
                        || removed().any(|(slot, _)| key.is_none_or(|key| *key == slot.key))
                });
            }
            earliest = earliest.min(set.earliest);
            drop(set);
            self.notify(removals);
        }
        earliest
    }

    /// Evicts until what is held fits.
    fn shrink(&self) {
        let mut cursor = 0;
        loop {
            let by_weight = self.limits.weight() > self.limits.weight_max();
            if !by_weight && !self.limits.has_excess_entries() {
                return;
            }
            let mut removals = Removals::new();
            match self.evict_from(&mut cursor, by_weight, SAMPLE_MIN, &mut removals) {
                Some(weight) => self.limits.release_weight(weight),
                // The rest is reserved by inserts that are under way.
                None => thread::yield_now(),
            }
            self.notify(removals);
        }
    }

    /// Removes the entries with tags whose keys have this `hash`; returns how many lived.
    fn remove_tagged(&self, hash: u64, removals: &mut Removals<K, V>) -> usize {
        let (mut set, mut removed, before) = (self.lock(hash), 0, removals.len());
        while let Some(way) = set.find_by(fingerprint(hash), |slot| self.is_tagged(slot, hash)) {
            removed +=
                usize::from(self.remove_at(&mut set, way, RemovalReason::Invalidated, removals));
        }
        // The index may name a key whose entry has lost its tags since: that key does not change.
        let stays = set.find_by(fingerprint(hash), |slot| self.hash(&slot.key) == hash).is_some();
        if removals.len() > before || !stays {
            set.loads.void(hash, |_| true);
        }
        removed
    }
}

/// The living entries of a [`Cache`], cloned.
pub struct Iter<'a, K, V, S> {
    inner: &'a Inner<K, V, S>,
    walk: Walk<'a, K, V>,
    batch: vec::IntoIter<(K, V)>,
}

impl<K: Hash + Eq + Clone, V: Clone, S: BuildHasher> Iterator for Iter<'_, K, V, S> {
    type Item = (K, V);

    fn next(&mut self) -> Option<(K, V)> {
        loop {
            if let Some(pair) = self.batch.next() {
                return Some(pair);
            }
            let set = self.walk.next(&|key| self.inner.hash(key))?;
            let now = self.inner.time.now();
            let fresh = set.slots().filter(|slot| slot.deadline() > now);
            self.batch = fresh
                .map(|slot| (slot.key.clone(), slot.value.clone()))
                .collect::<Vec<_>>()
                .into_iter();
        }
    }
}

impl<K, V, S> core::fmt::Debug for Iter<'_, K, V, S> {
    fn fmt(&self, out: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        out.debug_struct("Iter").finish_non_exhaustive()
    }
}

impl<'a, K: Hash + Eq + Clone, V: Clone, S: BuildHasher> IntoIterator for &'a Cache<K, V, S> {
    type Item = (K, V);
    type IntoIter = Iter<'a, K, V, S>;

    fn into_iter(self) -> Iter<'a, K, V, S> {
        self.iter()
    }
}
